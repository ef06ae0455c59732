# One image for witnesses and agents: `docker build --tag pointsman .`
# examples/docker/README.md and docs/guides/kubernetes.md say how to run it.

# Debian 12 on purpose: the sets that Debian 13's nft makes would crash the nft of an older host, and so its firewall.
ARG NODE_IMAGE=node:24-bookworm-slim

FROM $NODE_IMAGE AS build
WORKDIR /build
# Otherwise `npm pack` lists thousands of files.
ENV NPM_CONFIG_LOGLEVEL=warn NPM_CONFIG_UPDATE_NOTIFIER=false
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts
COPY tsconfig.base.json LICENSE ./
COPY proto ./proto
COPY src ./src
COPY sim ./sim
COPY examples/hooks ./examples/hooks
# What runs, and the simulator that it rehearses with; not the tests. `files` of package.json says what the image gets.
RUN ./node_modules/.bin/tsc -b $(find src sim -name tsconfig.json) \
 && node dist/src/bundle.js \
 && npm pack --ignore-scripts \
 && tar -xzf pointsman-*.tgz \
 && npm prune --omit=dev --ignore-scripts

FROM $NODE_IMAGE
# An agent's tools, and the two that the example hooks use.
RUN apt-get update \
 && apt-get install -y --no-install-recommends nftables iproute2 iputils-arping iputils-ping libndp-tools ca-certificates curl jq \
 && rm -rf /var/lib/apt/lists/*
# Syncing a write happens in libuv's pool of threads; with its default of 4 a few slow name look-ups hold up the log.
ENV NODE_ENV=production \
    MALLOC_ARENA_MAX=2 \
    MALLOC_MMAP_THRESHOLD_=131072 \
    NODE_OPTIONS=--max-semi-space-size=4 \
    NODE_USE_SYSTEM_CA=1 \
    UV_THREADPOOL_SIZE=16
WORKDIR /opt/pointsman
COPY --from=build /build/node_modules ./node_modules
COPY --from=build /build/package ./
# A new named volume takes its owner from the image. An agent runs as root, because only root keeps NET_ADMIN.
RUN ln -s /opt/pointsman/dist/src/cli/main.js /usr/local/bin/pointsman \
 && install -d -o node -g node -m 700 /var/lib/pointsman \
 && install -d -m 700 /var/lib/pointsman-agent
USER node

HEALTHCHECK --interval=30s --timeout=20s --start-period=60s --retries=3 \
  CMD ["node", "/opt/pointsman/dist/src/cli/health-check.js"]

# Process 1 is node itself: it hands over and stops in good order on SIGTERM. Give it the time (--stop-timeout 20).
ENTRYPOINT ["pointsman"]
CMD ["--help"]
