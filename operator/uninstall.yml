# The last step of an uninstall, once no bridge runs: drops the tables that bridges made in Clouddriver's database, and what is left there of accounts
# that were not handed back. Give it the database and the image that the bridges had. The job fails if anything is left; its log says what.
apiVersion: batch/v1
kind: Job
metadata:
  name: fairlead-uninstall
  namespace: spinnaker
spec:
  backoffLimit: 0
  template:
    spec:
      # imagePullSecrets: [{name: registry}]
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsUser: 10111
        runAsGroup: 10111
        runAsNonRoot: true
        fsGroup: 10111
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: uninstall
          image: ghcr.io/fairlead/fairlead-bridge:0.1.0
          command: [/usr/bin/fairlead]
          args: [uninstall, --tables, --yes]
          env:
            - {name: FAIRLEAD_DATABASE_DSN, value: "clouddriver_migrate@tcp(mysql:3306)/clouddriver"}
            - {name: FAIRLEAD_DATABASE_PASSWORD_FILE, value: /etc/fairlead/database-password}
            # If the Secret fairlead-keys has the CA of the database:
            # - {name: FAIRLEAD_DATABASE_CA_FILE, value: /etc/fairlead/database-ca}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: password, mountPath: /etc/fairlead, readOnly: true}
      volumes:
        - name: password
          secret:
            secretName: fairlead-keys
            defaultMode: 0440
            # Without the key, which the Job does not need. database-ca may be missing.
            items: [{key: database-password, path: database-password}, {key: database-ca, path: database-ca}]
            optional: true
