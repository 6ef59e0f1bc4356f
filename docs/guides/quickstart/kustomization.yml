# spinnaker-kustomize, with the images of a release instead of the latest build of Spinnaker's main branch.
resources:
  - spinnaker/spinnaker-kustomize
images:
  - {name: ghcr.io/spinnaker/clouddriver, newTag: 2026.4.3}
  - {name: ghcr.io/spinnaker/deck, newTag: 2026.4.3}
  - {name: ghcr.io/spinnaker/echo, newTag: 2026.4.3}
  - {name: ghcr.io/spinnaker/fiat, newTag: 2026.4.3}
  - {name: ghcr.io/spinnaker/front50, newTag: 2026.4.3}
  - {name: ghcr.io/spinnaker/gate, newTag: 2026.4.3}
  - {name: ghcr.io/spinnaker/igor, newTag: 2026.4.3}
  - {name: ghcr.io/spinnaker/kayenta, newTag: 2026.4.3}
  - {name: ghcr.io/spinnaker/keel, newTag: 2026.4.3}
  - {name: ghcr.io/spinnaker/orca, newTag: 2026.4.3}
  - {name: ghcr.io/spinnaker/rosco, newTag: 2026.4.3}
