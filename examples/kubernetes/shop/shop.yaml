apiVersion: apps/v1
kind: StatefulSet
metadata: { name: shop }
spec:
  # An agent's name, key and volume belong to one pod. A second replica would count as a clone, and get no lease.
  replicas: 1
  serviceName: shop
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: shop } }
  template:
    metadata: { labels: { app: shop } }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: { seccompProfile: { type: RuntimeDefault } }
      initContainers:
        # A new pod has no firewall rules, so this shuts the gate before the service starts.
        - name: fence
          image: pointsman
          args: [agent, fence, --lay]
          securityContext: &firewall
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [NET_ADMIN] }
          volumeMounts: &files
            - { name: agent, mountPath: /etc/pointsman, readOnly: true }
            - { name: agent-data, mountPath: /var/lib/pointsman-agent }
        - name: agent
          image: pointsman
          args: [agent]
          # This makes it a sidecar: it starts before the service, and stops after it.
          restartPolicy: Always
          # No limit on CPU time: throttling would delay the lease's renewal.
          resources: { requests: { cpu: 100m, memory: 128Mi } }
          livenessProbe:
            exec: { command: [node, /opt/pointsman/dist/src/cli/health-check.js] }
            periodSeconds: 30
            timeoutSeconds: 20
          securityContext: *firewall
          volumeMounts: *files
      containers:
        # Replace this with your service. Clients use port 8080, which is fenced; health checks use 8081, which is not.
        - name: web
          image: pointsman
          command:
            - node
            - --eval
            - |
              http.createServer((_, reply) => reply.end("welcome\n")).listen(8080);
              http.createServer((_, reply) => reply.end("healthy\n")).listen(8081);
              process.on("SIGTERM", () => process.exit());
          securityContext: { runAsUser: 1000, allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
      volumes:
        - name: agent
          projected:
            defaultMode: 256 # 0400
            sources:
              - configMap: { name: agent }
              - secret:
                  name: agent-tls
                  items:
                    - { key: ca.crt, path: tls/ca.crt }
                    - { key: agent.crt, path: tls/agent.crt }
                    - { key: agent.key, path: tls/agent.key }
  volumeClaimTemplates:
    - metadata: { name: agent-data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 100Mi } } }
---
apiVersion: v1
kind: Service
metadata: { name: shop }
spec:
  type: LoadBalancer
  selector: { app: shop }
  ports:
    # Some balancers check only the first port, and would forward nothing to a standby if that were the fenced one.
    - { name: health, port: 8081 }
    - { name: web, port: 8080 }
