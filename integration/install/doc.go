// Package install contains the helpers for the installation test suite. It renders the manifests that a user would
// apply, using Helm, the kustomize library and models of Halyard and the Spinnaker Operator. It then runs their
// pods.
package install
