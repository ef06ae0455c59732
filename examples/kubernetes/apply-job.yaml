# Applies the configuration in a ConfigMap to witnesses that run anywhere, in or outside of Kubernetes.
#
#   kubectl create secret generic pointsman-admin --from-file=identity.pem=admin-deploy.pem
#   kubectl create configmap pointsman-config --from-file=pointsman.yaml --dry-run=client -o yaml | kubectl apply -f -
#   kubectl create -f apply-job.yaml
apiVersion: batch/v1
kind: Job
metadata:
  generateName: pointsman-apply-
spec:
  backoffLimit: 3
  ttlSecondsAfterFinished: 86400
  # Only exit code 3 is worth another try: no witness or no leader answered, and nothing was done.
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes: { operator: NotIn, values: [3] }
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext: { runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001 }
      containers:
        - name: apply
          # Your own copy of the Pointsman image.
          image: registry.example.com/pointsman:0.5.0
          command: [pointsman, config, apply, /config/pointsman.yaml, --yes, --by, kubernetes]
          env:
            - { name: POINTSMAN_ADDRESS, value: "10.1.0.5:7401,10.2.0.5:7401,10.3.0.5:7401" }
            - { name: POINTSMAN_IDENTITY, value: /identity/identity.pem }
          volumeMounts:
            - { name: config, mountPath: /config, readOnly: true }
            - { name: identity, mountPath: /identity, readOnly: true }
      volumes:
        - name: config
          configMap: { name: pointsman-config }
        - name: identity
          secret: { secretName: pointsman-admin, defaultMode: 288 } # 0440
