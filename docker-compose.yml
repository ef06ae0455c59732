# Two sites and a tie-breaker on one machine, to watch and to break: see examples/docker/README.md.
# The addresses are fixed, because examples/docker/pointsman.yaml names them as it would name real hosts.

x-common: &common
  image: ${POINTSMAN_IMAGE:-pointsman:local}
  pull_policy: never
  depends_on: { certificates: { condition: service_completed_successfully } }
  attach: false                   # `up` shows only the client; `logs` shows the others
  stop_grace_period: 20s          # a leader hands over before it stops
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-root: &root
  user: root
  cap_add: [NET_ADMIN, DAC_OVERRIDE]    # for the container's own firewall, and to read files of your checkout

# A site's machine: it has the address, and shuts the service's port before the service starts.
x-site: &site
  <<: [*root, *common]
  entrypoint: [sh, -ec, "pointsman agent fence --lay; exec sleep infinity"]
  stop_signal: SIGKILL
  healthcheck: { test: nft list tables | grep -q pointsman, interval: 2s, start_period: 60s }

x-at-a: &at-a
  network_mode: service:site-a
  depends_on: { site-a: { condition: service_healthy, restart: true } }

x-at-b: &at-b
  network_mode: service:site-b
  depends_on: { site-b: { condition: service_healthy, restart: true } }

x-web: &web
  entrypoint: [node, dist/src/cli/demo/service.js, "8080", web, 0.0.0.0]
  healthcheck: { disable: true }

x-config: &config ./examples/docker/pointsman.yaml:/etc/pointsman/pointsman.yaml:ro

services:
  # Builds the image, and creates the certificates once. Each process then sees only its own key.
  certificates:
    build: .
    image: ${POINTSMAN_IMAGE:-pointsman:local}
    attach: false
    user: root
    entrypoint: [sh, -ec]
    command:
      - |
        test -e /tls/ca.key || pointsman tls init /etc/pointsman/pointsman.yaml --dir /tls --admin demo
        for site in a b; do test -e /tls/agent-$$site/agent.key || pointsman tls issue agent $$site --dir /tls; done
        test -e /tls/viewer-demo.pem || pointsman tls issue viewer demo --dir /tls
        cp -u /tls/viewer-demo.pem /tls/viewer/
        chown -R node:node /tls/w-? /tls/viewer
    network_mode: none
    healthcheck: { disable: true }
    volumes: [*config, tls:/tls, tls-a:/tls/w-a, tls-b:/tls/w-b, tls-c:/tls/w-c, tls-agent-a:/tls/agent-a, tls-agent-b:/tls/agent-b, tls-viewer:/tls/viewer]

  site-a:
    <<: *site
    networks: { wan: { ipv4_address: 10.77.0.11 } }
    ports: ["127.0.0.1:${WITNESS_A_ADMIN:-7401}:7401", "127.0.0.1:${WITNESS_A_DNS:-5301}:5300/udp"]
    volumes: [./examples/docker/agent-a.yaml:/etc/pointsman/agent.yaml:ro, agent-a:/var/lib/pointsman-agent:ro]
  web-a:
    <<: [*web, *at-a, *common]
  agent-a:
    <<: [*root, *at-a, *common]
    command: [agent]
    tmpfs: [/run]
    volumes: [./examples/docker/agent-a.yaml:/etc/pointsman/agent.yaml:ro, agent-a:/var/lib/pointsman-agent, tls-agent-a:/etc/pointsman/tls:ro]
  witness-a:
    <<: [*at-a, *common]
    command: run --config /etc/pointsman/pointsman.yaml --witness w-a --data /var/lib/pointsman
    volumes: [*config, witness-a:/var/lib/pointsman, tls-a:/etc/pointsman/tls:ro]

  site-b:
    <<: *site
    networks: { wan: { ipv4_address: 10.77.0.12 } }
    ports: ["127.0.0.1:${WITNESS_B_ADMIN:-7411}:7401", "127.0.0.1:${WITNESS_B_DNS:-5302}:5300/udp"]
    volumes: [./examples/docker/agent-b.yaml:/etc/pointsman/agent.yaml:ro, agent-b:/var/lib/pointsman-agent:ro]
  web-b:
    <<: [*web, *at-b, *common]
  agent-b:
    <<: [*root, *at-b, *common]
    command: [agent]
    tmpfs: [/run]
    volumes: [./examples/docker/agent-b.yaml:/etc/pointsman/agent.yaml:ro, agent-b:/var/lib/pointsman-agent, tls-agent-b:/etc/pointsman/tls:ro]
  witness-b:
    <<: [*at-b, *common]
    command: run --config /etc/pointsman/pointsman.yaml --witness w-b --data /var/lib/pointsman
    volumes: [*config, witness-b:/var/lib/pointsman, tls-b:/etc/pointsman/tls:ro]

  # The tie-breaker, with the dashboard.
  witness-c:
    <<: *common
    command: run --config /etc/pointsman/pointsman.yaml --witness w-c --data /var/lib/pointsman
    networks: { wan: { ipv4_address: 10.77.0.13 } }
    ports:
      - 127.0.0.1:${DASHBOARD_HTTPS_PORT:-7423}:7403
      - 127.0.0.1:${WITNESS_C_ADMIN:-7421}:7401
      - 127.0.0.1:${WITNESS_C_DNS:-5303}:5300/udp
    volumes: [*config, witness-c:/var/lib/pointsman, tls-c:/etc/pointsman/tls:ro]

  # Shows the dashboard without a login, for the demo only.
  viewer:
    <<: *common
    entrypoint: [node, /viewer.mjs, 0.0.0.0, "7403", "https://10.77.0.13:7403", /etc/pointsman/tls/viewer-demo.pem]
    stop_signal: SIGKILL
    healthcheck: { disable: true }
    networks: { wan: { ipv4_address: 10.77.0.101 } }
    ports: ["127.0.0.1:${DASHBOARD_PORT:-7403}:7403"]
    volumes: [./examples/docker/viewer.mjs:/viewer.mjs:ro, tls-viewer:/etc/pointsman/tls:ro]

  client:
    <<: *common
    attach: true
    entrypoint: [node, /client.mjs, "http://127.0.0.1:${DASHBOARD_PORT:-7403}/"]
    stop_signal: SIGKILL
    healthcheck: { disable: true }
    networks: { wan: { ipv4_address: 10.77.0.100 } }
    volumes: [./examples/docker/client.mjs:/client.mjs:ro]

networks:
  wan: { ipam: { config: [{ subnet: 10.77.0.0/24 }] } }

volumes: { witness-a: {}, witness-b: {}, witness-c: {}, agent-a: {}, agent-b: {}, tls: {}, tls-a: {}, tls-b: {}, tls-c: {}, tls-agent-a: {}, tls-agent-b: {}, tls-viewer: {} }
