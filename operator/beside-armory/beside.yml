# Fairlead beside Armory: a patch for each Clouddriver Deployment.
# Do not change the first line. kustomization.yaml uses it to identify this patch.
spec:
  template:
    spec:
      containers:
        - name: fairlead-bridge
          env:
            - {name: FAIRLEAD_AGENTS_ADDRESS, value: ":9191"}
            # The next two variables override bridge.yml. For agents in other clusters, advertise your
            # load balancer's address and add its host name to the TLS names.
            # If Spinnaker runs in another namespace, replace spinnaker in both variables.
            - {name: FAIRLEAD_AGENTS_ADVERTISE, value: "fairlead-grpc.spinnaker:9091"}
            - {name: FAIRLEAD_AGENTS_TLS_NAMES, value: "fairlead-grpc.spinnaker,fairlead-admin.spinnaker"}
          # Armory uses port 9091. The fairlead-grpc Service targets port 9191 by number.
          ports:
            - {containerPort: 9091, $patch: delete}
