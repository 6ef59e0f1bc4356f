# Merged into your profiles. Applies to any SpinnakerService name and to both operators.
apiVersion: spinnaker.io/v1alpha2
kind: SpinnakerService
metadata:
  name: any
spec:
  spinnakerConfig:
    profiles:
      # Every Spinnaker service reads this profile. Gate sends the names of all of a user's accounts in one header,
      # which exceeds the default limit of 8 KB at about 600 accounts.
      # These values replace the same settings in your spinnaker profile. If you need more, raise them there,
      # and run `fairlead install` again.
      spinnaker:
        server:
          max-http-request-header-size: 256KB # Spinnaker 2025.4 and later
          max-http-header-size: 256KB # earlier versions
      # Every Clouddriver service reads this profile.
      clouddriver:
        spinnaker:
          extensibility:
            plugins:
              Fairlead.Bridge:
                enabled: true
                config:
                  secretFile: /var/run/fairlead/secret
        kubernetes:
          enabled: true
