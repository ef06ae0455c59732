/**
 * A network device that hands each packet back after a delay: `node delay-line.js DEVICE MS`. It stands in for netem,
 * which is not in every kernel. It prints a line once the device exists, and ends with its input.
 */
import { execFileSync } from "node:child_process";
import { openSync, read, writeSync } from "node:fs";

const [device = "", delay = ""] = process.argv.slice(2);
const delayMs = Number(delay);
/** Node.js has no ioctl. This is TUNSETIFF with IFF_TUN and IFF_NO_PI. */
const ATTACH =
  'my $request = pack("Z16 s x22", $ARGV[0], 0x1001); ioctl(STDIN, 0x400454ca, $request) or die $!';

const tun = openSync("/dev/net/tun", "r+");
execFileSync("perl", ["-e", ATTACH, device], { stdio: [tun, "ignore", "inherit"] });

const buffer = Buffer.alloc(65_536);
function next(): void {
  read(tun, buffer, 0, buffer.length, null, (error, bytes) => {
    if (error !== null) throw error;
    const packet = Buffer.from(buffer.subarray(0, bytes));
    // Timers of one length fire in order, so packets keep theirs.
    setTimeout(() => writeSync(tun, packet), delayMs);
    next();
  });
}
next();
console.log("ready");
// An ordinary exit would wait for the read.
process.stdin.on("end", () => process.kill(process.pid, "SIGKILL")).resume();
