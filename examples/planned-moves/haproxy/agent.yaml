# Add this to the agent's file on each host of the service.
groups:
  shop:
    ports:
      tcp: 8080
      allow: witnesses              # not HAProxy: one that has missed a switch would still reach the old site
      refuse: drop                  # with several servers, resets could use up the retries before the gate opens
