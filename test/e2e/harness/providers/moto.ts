/** The AWS emulator moto, with an Elastic IP, a route table and a network interface for each site. */
import { join } from "node:path";
import type { NetLab } from "../../../support/netns.js";
import { skipWithout } from "../../../support/programs.js";
import { until } from "../../../support/until.js";
import type { SiteName } from "../document.js";
import { atProvider, PATH, PROVIDER, put, SECRET, TOOLS } from "./lab.js";

export interface Moto {
  readonly address: string;
  readonly table: string;
  readonly interfaces: Readonly<Record<SiteName, string>>;
  /** Calls the API directly, which is much quicker than the AWS CLI. Returns that element of the answer. */
  ec2(request: string, element?: string): Promise<string>;
}

export function skipWithoutMoto(): string | false {
  return skipWithout(`${TOOLS}/aws`, `${TOOLS}/moto_server`);
}

/** Also writes aws.conf into `folder`. */
export async function startMoto(lab: NetLab, folder: string): Promise<Moto> {
  const url = `http://${lab.address(PROVIDER)}:5000`;
  lab.spawn(PROVIDER, "moto_server", ["-H", lab.address(PROVIDER)], {
    stdio: "ignore",
    env: {
      PATH,
      HOME: "/dev/null",
      AWS_EC2_METADATA_DISABLED: "true",
      AWS_ACCESS_KEY_ID: "made-up",
      AWS_SECRET_ACCESS_KEY: SECRET,
      MOTO_EC2_LOAD_DEFAULT_AMIS: "false",
    },
  });
  const key = `aws_access_key_id = made-up\naws_secret_access_key = ${SECRET}`;
  put(join(folder, "aws.conf"), `[default]\nregion = eu-west-1\nendpoint_url = ${url}\n${key}\n`);
  const curl = ["curl", "-fsS", "--aws-sigv4", "aws:amz:eu-west-1:ec2", "-u", `made-up:${SECRET}`, url];
  const ec2 = async (request: string, element = ""): Promise<string> => {
    const answer = await atProvider(lab, [...curl, "-d", `Version=2016-11-15&Action=${request}`]);
    return new RegExp(`<${element}>([^<]*)`).exec(answer)?.[1] ?? "";
  };
  const vpc = await until("moto answers", () => ec2("CreateVpc&CidrBlock=10.9.0.0/16", "vpcId"));
  const subnet = await ec2(`CreateSubnet&VpcId=${vpc}&CidrBlock=10.9.0.0/24`, "subnetId");
  const create = (): Promise<string> =>
    ec2(`CreateNetworkInterface&SubnetId=${subnet}`, "networkInterfaceId");
  return {
    address: await ec2("AllocateAddress&Domain=vpc", "allocationId"),
    table: await ec2(`CreateRouteTable&VpcId=${vpc}`, "routeTableId"),
    interfaces: { a: await create(), b: await create() },
    ec2,
  };
}
