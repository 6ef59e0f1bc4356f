// Package cachefields decides which fields of a resource an agent sends to Clouddriver's cache.
//
// Invariants:
//   - A reduced resource of a built-in kind has only the fields in Table, whatever its shape. Every path ends in a
//     scalar, so a field that a later Kubernetes release adds is not sent.
//   - A reduced custom resource has no known schema, so it keeps every field that custom.go does not name.
//   - Empty objects and the order of lists are kept, because Clouddriver and the console depend on both.
//   - A reduced resource has no resourceVersion, so a change to an omitted field does not change its row.
//   - No Selection has managedFields or a Secret's data.
//
// Table lists the fields that Clouddriver and the bridge read. A reduced row is an ordinary row with a smaller
// manifest, so it needs no new format or capability, and a change of kubernetes.cacheFields is an ordinary resync. The
// row has no hash of the omitted fields, which would allow guessing them. A group compares metadata.generation instead.
//
// A CEL health rule can read any field, so a group never evaluates one on a cached row.
package cachefields
