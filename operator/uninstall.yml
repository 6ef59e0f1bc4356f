# The last step of an uninstall. Run this Job after all bridges have stopped. It drops the Fairlead tables from
# the database. In SQL mode, it also deletes the cached data of any remaining agent accounts.
# Set the same database address, cache mode and image that the bridges used. If data remains, the Job logs it and fails.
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
          image: ghcr.io/fairlead/fairlead-bridge:0.0.0-dev
          command: [/usr/bin/fairlead]
          args: [uninstall, --tables, --yes]
          env:
            - {name: FAIRLEAD_DATABASE_DSN, value: "clouddriver_migrate@tcp(mysql:3306)/clouddriver"}
            - {name: FAIRLEAD_DATABASE_PASSWORD_FILE, value: /etc/fairlead/database-password}
            # Uncomment if the fairlead-keys Secret contains the database's CA certificate:
            # - {name: FAIRLEAD_DATABASE_CA_FILE, value: /etc/fairlead/database-ca}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: 500m, memory: 256Mi}
          volumeMounts:
            - {name: password, mountPath: /etc/fairlead, readOnly: true}
      volumes:
        - name: password
          secret:
            secretName: fairlead-keys
            defaultMode: 0440
            # The Job does not need the encryption key. database-ca is optional.
            items: [{key: database-password, path: database-password}, {key: database-ca, path: database-ca}]
            optional: true
