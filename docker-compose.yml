# Three witnesses and two sites of three services each, on one machine, to look at and to break.
# examples/docker/README.md says how; `npm run prove -- compose` plays it. For real use put each witness on a host of its own.
#
# Addresses are fixed because examples/docker/pointsman.yaml names them, as real witnesses' addresses are.
# `version` is for docker-compose 1.x; Compose v2 ignores it, and says so.
version: "3.8"

# Only `certificates` builds the image: parallel builds of one tag can fail with "already exists".
x-image: &image
  image: &tag ${POINTSMAN_IMAGE:-pointsman:local}
  pull_policy: never
  depends_on: { certificates: { condition: service_completed_successfully } }

x-witness: &witness
  <<: *image
  restart: unless-stopped
  # A leader hands over before it stops; it needs far less than this.
  stop_grace_period: 20s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# A service stops like a crashed one: no restart policy, so that what is stopped or killed stays so.
x-service: &service
  <<: *image
  entrypoint: [node, /opt/pointsman/dist/src/cli/demo/service.js, "8080"]
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 2s
  healthcheck: { disable: true }

services:
  # Makes the certificates once. Each witness gets a volume with its own key, and never sees that of the authority.
  certificates:
    build: .
    image: *tag
    # New volumes belong to root.
    user: root
    entrypoint: [sh, -ec]
    command:
      - |
        test -e /tls/ca.key || pointsman tls init /etc/pointsman/pointsman.yaml --dir /tls --admin demo >/dev/null
        chown -R node:node /tls/w-a /tls/w-b /tls/w-c
    network_mode: none
    healthcheck: { disable: true }
    volumes:
      - ./examples/docker/pointsman.yaml:/etc/pointsman/pointsman.yaml:ro
      - tls:/tls
      - tls-a:/tls/w-a
      - tls-b:/tls/w-b
      - tls-c:/tls/w-c

  witness-a:
    <<: *witness
    command: [run, --config, /etc/pointsman/pointsman.yaml, --witness, w-a, --data, /var/lib/pointsman]
    networks: { wan: { ipv4_address: 10.77.0.11 } }
    ports:
      - "127.0.0.1:${WITNESS_A_ADMIN:-7401}:7401"
      - "127.0.0.1:${WITNESS_A_DNS:-5301}:5300/udp"
      - "127.0.0.1:${WITNESS_A_DNS:-5301}:5300/tcp"
    volumes:
      - ./examples/docker/pointsman.yaml:/etc/pointsman/pointsman.yaml:ro
      - witness-a:/var/lib/pointsman
      - tls-a:/etc/pointsman/tls:ro

  witness-b:
    <<: *witness
    command: [run, --config, /etc/pointsman/pointsman.yaml, --witness, w-b, --data, /var/lib/pointsman]
    networks: { wan: { ipv4_address: 10.77.0.12 } }
    ports:
      - "127.0.0.1:${WITNESS_B_ADMIN:-7411}:7401"
      - "127.0.0.1:${WITNESS_B_DNS:-5302}:5300/udp"
      - "127.0.0.1:${WITNESS_B_DNS:-5302}:5300/tcp"
    volumes:
      - ./examples/docker/pointsman.yaml:/etc/pointsman/pointsman.yaml:ro
      - witness-b:/var/lib/pointsman
      - tls-b:/etc/pointsman/tls:ro

  # The tie-breaker: it belongs to no site.
  witness-c:
    <<: *witness
    command: [run, --config, /etc/pointsman/pointsman.yaml, --witness, w-c, --data, /var/lib/pointsman]
    networks: { wan: { ipv4_address: 10.77.0.13 } }
    ports:
      - "127.0.0.1:${WITNESS_C_ADMIN:-7421}:7401"
      - "127.0.0.1:${WITNESS_C_DNS:-5303}:5300/udp"
      - "127.0.0.1:${WITNESS_C_DNS:-5303}:5300/tcp"
    volumes:
      - ./examples/docker/pointsman.yaml:/etc/pointsman/pointsman.yaml:ro
      - witness-c:/var/lib/pointsman
      - tls-c:/etc/pointsman/tls:ro

  site-a-web:
    <<: *service
    command: [a/web, 10.77.0.21]
    networks: { wan: { ipv4_address: 10.77.0.21 } }
  site-a-api:
    <<: *service
    command: [a/api, 10.77.0.22]
    networks: { wan: { ipv4_address: 10.77.0.22 } }
  site-a-db:
    <<: *service
    command: [a/db, 10.77.0.23]
    networks: { wan: { ipv4_address: 10.77.0.23 } }

  site-b-web:
    <<: *service
    command: [b/web, 10.77.0.31]
    networks: { wan: { ipv4_address: 10.77.0.31 } }
  site-b-api:
    <<: *service
    command: [b/api, 10.77.0.32]
    networks: { wan: { ipv4_address: 10.77.0.32 } }
  site-b-db:
    <<: *service
    command: [b/db, 10.77.0.33]
    networks: { wan: { ipv4_address: 10.77.0.33 } }

networks:
  wan:
    ipam:
      config:
        - subnet: 10.77.0.0/24

volumes:
  witness-a:
  witness-b:
  witness-c:
  tls:
  tls-a:
  tls-b:
  tls-c:
