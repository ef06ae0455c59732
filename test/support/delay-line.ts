/**
 * A network device that hands each packet back after a delay. It stands in for netem, which is not in every kernel.
 *
 * It is a perl program, because Node.js has neither ioctl nor a way to wait for such a device in its event loop. It
 * runs with real-time priority where that is allowed, so that a busy machine does not also become a bad network.
 */
import { spawnSync } from "node:child_process";

/** The ioctl is TUNSETIFF with IFF_TUN and IFF_NO_PI. */
const PROGRAM = `
  use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC);
  my ($device, $ms) = @ARGV;
  open(my $tun, "+<", "/dev/net/tun") or die "/dev/net/tun: $!";
  ioctl($tun, 0x400454ca, my $request = pack("Z16 s x22", $device, 0x1001)) or die "$device: $!";
  syswrite(STDOUT, "ready\\n");
  my ($wanted, @queue) = ("");
  vec($wanted, $_, 1) = 1 for (0, fileno $tun);
  while (1) {
    my $now = clock_gettime(CLOCK_MONOTONIC);
    syswrite($tun, shift(@queue)->[1]) while @queue && $queue[0][0] <= $now;
    next if select(my $ready = $wanted, undef, undef, @queue ? $queue[0][0] - $now : undef) < 1;
    exit if vec($ready, 0, 1);
    sysread($tun, my $packet, 65536) or die "$device: $!";
    push @queue, [clock_gettime(CLOCK_MONOTONIC) + $ms / 1000, $packet];
  }`;

/** The command that makes the device. It prints a line once the device exists, and ends with its input. */
export function delayLineWords(device: string, ms: number): string[] {
  const urgent = spawnSync("chrt", ["--fifo", "1", "true"]).status === 0 ? ["chrt", "--fifo", "1"] : [];
  return [...urgent, "perl", "-e", PROGRAM, device, String(ms)];
}
