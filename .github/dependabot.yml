version: 2
updates:
  # The other modules import the root module, so they are updated together.
  - package-ecosystem: gomod
    directories: [/, /integration/install, /integration/monitoring, /images]
    schedule: {interval: weekly}
    groups:
      kubernetes:
        patterns: [k8s.io/*, sigs.k8s.io/*]
      go:
        patterns: ["*"]
        update-types: [minor, patch]
  # The plugin compiles against the oldest supported Clouddriver, so review these updates one by one.
  - package-ecosystem: maven
    directory: /plugin-descriptor
    schedule: {interval: monthly}
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/java, /.github/actions/setup]
    schedule: {interval: weekly}
    groups:
      actions:
        patterns: ["*"]
