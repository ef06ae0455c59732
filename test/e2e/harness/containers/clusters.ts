/** Makes the namespaces of one node look like three clusters, with a cloud's volumes and load balancers. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Shell } from "./shell.js";

export const SITES = ["a", "b", "c"] as const;
const VOLUMES = 10;

export class Clusters {
  readonly #sh: Shell;

  constructor(sh: Shell) {
    this.#sh = sh;
  }

  /** Each site gets a namespace, and a context for it. */
  async create(folder: string): Promise<void> {
    for (const site of SITES)
      await this.#sh(`kubectl create namespace site-${site}
        kubectl config set-context ${site} --cluster node --user admin --namespace site-${site}`);
    const items = Array.from({ length: VOLUMES }, (_, at) => {
      const path = join(folder, `volume-${at}`);
      // As on a new disk.
      mkdirSync(join(path, "lost+found"), { recursive: true });
      const onNode = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "Exists" }] };
      const spec = {
        capacity: { storage: "1Gi" },
        accessModes: ["ReadWriteOnce"],
        local: { path },
        nodeAffinity: { required: { nodeSelectorTerms: [onNode] } },
      };
      return { apiVersion: "v1", kind: "PersistentVolume", metadata: { name: `volume-${at}` }, spec };
    });
    await this.#sh("kubectl apply -f -", JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  }

  /** Gives each Service the address that it asks for; kube-proxy then serves it. */
  async assignAddresses(): Promise<void> {
    const { items } = JSON.parse(await this.#sh("kubectl get services --all-namespaces -o json"));
    for (const { metadata, spec } of items) {
      if (spec.type !== "LoadBalancer") continue;
      const patch = JSON.stringify({ status: { loadBalancer: { ingress: [{ ip: spec.loadBalancerIP }] } } });
      await this.#sh(
        `kubectl -n ${metadata.namespace} patch service ${metadata.name} --subresource status --type merge -p '${patch}'`,
      );
    }
  }

  /** Drops all packets between the site's pods and other pods. The node, and so the client, still reaches them. */
  async cutOff(site: string): Promise<void> {
    const own = await this.#sh(`kubectl --context ${site} get pods -o 'jsonpath={.items[*].status.podIP}'`);
    const pods = `{ ${own.replaceAll(" ", ", ")} }`;
    const rules = `ip saddr ${pods} ip daddr != ${pods} drop; ip daddr ${pods} ip saddr != ${pods} drop;`;
    await this.#sh(
      "nft -f -",
      `table ip cut { chain cut { type filter hook forward priority 0; ${rules} }; }`,
    );
  }

  async heal(): Promise<void> {
    await this.#sh("nft delete table ip cut");
  }
}
