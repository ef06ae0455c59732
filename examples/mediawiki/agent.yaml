# Add to the group in /etc/pointsman/agent.yaml, on both hosts.
groups:
  wiki:
    # The timer starts first and stops last, so this host refuses copies whenever anything here can write.
    services:
      - { unit: follow-primary.timer, stop: 1s }
      - { unit: php8.2-fpm.service, stop: 3s }
      - { unit: mediawiki-jobrunner.service, stop: 3s }
      - { unit: certbot.timer, stop: 2s }
    drain:
      exec: [/usr/local/bin/follow-primary, copy]
      rehearse: [/usr/local/bin/follow-primary, check]
      timeout: 30s
    promote:
      exec: [/usr/local/bin/follow-primary, promote]
      timeout: 30s
