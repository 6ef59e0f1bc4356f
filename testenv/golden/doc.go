// Package golden records how real Clouddrivers cache a corpus of Kubernetes objects: the rows that the built-in
// provider writes, and the objects in the API server at that moment. proto/cats is tested against the recordings.
//
// Recording uses a running API server and the database of a Clouddriver that polls it with the built-in provider.
// Package testenv starts them.
//
// GenerateHealth separately records the results of Clouddriver's status handlers for the tests of internal/health.
package golden
