// Package compare compares manifests with live objects, for "fairlead diff", drift and sync. It changes nothing.
//
// A preview does not pass through Clouddriver, so it repeats Clouddriver's versioning and annotations. Check that code
// when you add a Clouddriver release.
//
// A field's manager alone never excuses drift, because a rollback and other clients use the manager of a deploy. The
// only exception is an autoscaler's replicas, if the agent cannot list autoscalers.
package compare
