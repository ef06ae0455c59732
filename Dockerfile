# One image for witnesses: `docker build --tag pointsman .`, then
#   docker run --volume witness-a:/var/lib/pointsman --volume ./pointsman.yaml:/etc/pointsman/pointsman.yaml:ro \
#     --volume ./pointsman-tls/w-a:/etc/pointsman/tls:ro \
#     pointsman run --config /etc/pointsman/pointsman.yaml --witness w-a --data /var/lib/pointsman
# Three witnesses and two sites to play with: docker-compose.yml and examples/docker/README.md.

ARG NODE_IMAGE=node:24-bookworm-slim

FROM $NODE_IMAGE AS build
WORKDIR /build
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts
COPY tsconfig.base.json LICENSE ./
COPY proto ./proto
COPY src ./src
COPY sim ./sim
# What runs, and the simulator that it rehearses with; not the tests. `files` of package.json says what the image gets.
RUN ./node_modules/.bin/tsc -b $(find src sim -name tsconfig.json) \
 && node dist/src/former-paths.js \
 && chmod 755 dist/src/cli/main.js \
 && npm pack --ignore-scripts \
 && tar -xzf pointsman-*.tgz \
 && npm prune --omit=dev --ignore-scripts

FROM $NODE_IMAGE
# Syncing a write happens in libuv's pool of threads; with its default of 4 a few slow name look-ups hold up the log.
ENV NODE_ENV=production \
    MALLOC_ARENA_MAX=2 \
    MALLOC_MMAP_THRESHOLD_=131072 \
    NODE_OPTIONS=--max-semi-space-size=4 \
    UV_THREADPOOL_SIZE=16
WORKDIR /opt/pointsman
COPY --from=build /build/node_modules ./node_modules
COPY --from=build /build/package ./
# The directory belongs to the user in the image, because a new named volume takes its owner from there.
RUN ln -s /opt/pointsman/dist/src/cli/main.js /usr/local/bin/pointsman \
 && install -d -o node -g node -m 700 /var/lib/pointsman
USER node

# Alive: this witness answers. Not: it has a leader, since restarting a witness that lost its majority helps nobody.
# It asks at the socket in /var/lib/pointsman, which needs no certificate.
HEALTHCHECK --interval=30s --timeout=5s --start-period=20s --retries=3 \
  CMD ["pointsman", "status", "--json", "--timeout", "4s"]

# Process 1 is node itself: it hands over and stops in good order on SIGTERM. Give it the time (--stop-timeout 20).
ENTRYPOINT ["pointsman"]
CMD ["--help"]
