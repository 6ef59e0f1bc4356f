// Package kube decodes Kubernetes objects, names them, and identifies their content. It does no I/O.
//   - Ref.Key is the same for every spelling of a kind that kubectl accepts.
//   - A Fingerprint ignores what controllers change, so that a caller can tell its own change from someone else's.
//   - What Clouddriver writes for each execution is never a change. provenance.go defines it.
//   - No error quotes a manifest, which may contain a Secret.
package kube
