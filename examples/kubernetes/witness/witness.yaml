apiVersion: apps/v1
kind: StatefulSet
metadata: { name: witness }
spec:
  # Each cluster has one witness. A second replica would have the same name, and no vote.
  replicas: 1
  serviceName: witness
  # Otherwise a pod that is not ready would block the update that repairs it.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: witness } }
  template:
    metadata: { labels: { app: witness } }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: witness
          image: pointsman
          args: [run, --config, /etc/pointsman/pointsman.yaml, --witness, $(WITNESS), --data, /var/lib/pointsman]
          envFrom: [{ configMapRef: { name: site } }]
          # No limit on CPU time: throttling would cause elections.
          resources: { requests: { cpu: 100m, memory: 256Mi } }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          startupProbe: { httpGet: { port: 7402, path: /healthz, scheme: HTTPS }, periodSeconds: 2, failureThreshold: 60 }
          livenessProbe: { httpGet: { port: 7402, path: /healthz, scheme: HTTPS }, timeoutSeconds: 10, failureThreshold: 6 }
          readinessProbe: { httpGet: { port: 7402, path: /readyz, scheme: HTTPS }, timeoutSeconds: 5, periodSeconds: 5 }
          volumeMounts:
            - { name: config, mountPath: /etc/pointsman, readOnly: true }
            - { name: data, mountPath: /var/lib/pointsman }
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440
            sources:
              - configMap: { name: witness }
              - secret:
                  name: witness-tls
                  items:
                    - { key: ca.crt, path: tls/ca.crt }
                    - { key: witness.crt, path: tls/witness.crt }
                    - { key: witness.key, path: tls/witness.key }
  # Never restore or clone this volume: the witness could vote twice.
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: v1
kind: Service
metadata: { name: witness }
spec:
  type: LoadBalancer
  # A witness is ready only once it has a leader, and the others must reach it to elect one.
  publishNotReadyAddresses: true
  selector: { app: witness }
  ports:
    - { name: peer, port: 7400 }
    - { name: admin, port: 7401 }
    - { name: metrics, port: 7402 }
    - { name: dashboard, port: 7403 }
---
# Only for the `embedded` route. It is separate, because it may be public.
apiVersion: v1
kind: Service
metadata: { name: witness-dns }
spec:
  type: LoadBalancer
  publishNotReadyAddresses: true
  selector: { app: witness }
  ports:
    - { name: udp, port: 53, targetPort: 5300, protocol: UDP }
    - { name: tcp, port: 53, targetPort: 5300 }
