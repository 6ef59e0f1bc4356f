apiVersion: apps/v1
kind: Deployment
metadata:
  name: clouddriver
spec:
  template:
    spec:
      # Lets Clouddriver read the plugin certificate. spinnaker-kustomize sets the same group.
      securityContext: {fsGroup: 10111}
      initContainers:
        - name: fairlead-plugin
          image: ghcr.io/fairlead/clouddriver-plugin:0.0.0-dev
          securityContext:
            runAsUser: 10111
            runAsGroup: 10111
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {cpu: 100m, memory: 128Mi}
          volumeMounts:
            - {name: fairlead-plugin, mountPath: /opt/plugin/target}
      containers:
        - name: clouddriver
          volumeMounts:
            - {name: fairlead-plugin, mountPath: /opt/clouddriver/lib/plugins}
            - {name: fairlead-certificate, mountPath: /etc/fairlead-plugin, readOnly: true}
            - {name: fairlead, mountPath: /var/run/fairlead}
      volumes:
        - name: fairlead-plugin
          emptyDir: {}
        - name: fairlead
          emptyDir: {}
        # The pod does not start until this Secret exists. Create it with:
        # fairlead plugin certificate --secret fairlead-plugin-certificate | kubectl apply -f -
        - name: fairlead-certificate
          secret: {secretName: fairlead-plugin-certificate, defaultMode: 0440}
