# Fairlead beside Armory: a patch for each Deployment of Clouddriver. kustomization.yaml finds it by these first words.
spec:
  template:
    spec:
      containers:
        - name: fairlead-bridge
          env:
            - {name: FAIRLEAD_AGENTS_ADDRESS, value: ":9191"}
            # These two win over bridge.yml. For agents in other clusters, advertise your load balancer, and add its name.
            - {name: FAIRLEAD_AGENTS_ADVERTISE, value: "fairlead-grpc.spinnaker:9091"}
            - {name: FAIRLEAD_AGENTS_TLS_NAMES, value: "fairlead-grpc.spinnaker,fairlead-admin.spinnaker"}
          # That port is Armory's. The Service fairlead-grpc leads to ours by its number.
          ports:
            - {containerPort: 9091, $patch: delete}
