package cluster

import (
	"context"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Sink receives a cluster's resources. Its methods are called concurrently for different kinds. Calls for one kind are
// ordered, with one exception: if the account is restricted to namespaces, resources in different namespaces may arrive
// concurrently.
type Sink interface {
	// SetWatchedKinds receives the complete list of kinds to be listed and watched. It is called before the first Begin
	// and whenever discovery changes the list. Rows of other kinds are deleted from Clouddriver's tables, so the list
	// is never based on a failed discovery.
	SetWatchedKinds(types []cats.Type)
	// Begin signals the start of a list of kind t. A resource that is not passed to Put between Begin and MarkSynced
	// has been deleted from the cluster. A second call to Begin restarts the list.
	Begin(t cats.Type)
	// Put adds or updates a resource, and blocks while the sink is full. The sink owns obj only until Put returns, but
	// may retain its strings. A pod's spec and status may be cats.CanonicalJSON.
	Put(ctx context.Context, obj map[string]any) error
	// Delete removes a resource, and blocks while the sink is full. It may be called for a resource that was never
	// passed to Put.
	Delete(ctx context.Context, key cats.Key) error
	// MarkSynced signals that the list of kind t is complete and its watch is running.
	MarkSynced(t cats.Type)
	// Drop signals that the kind is no longer watched. reason is shown to users.
	Drop(t cats.Type, reason string)
	// SetClusterInfo replaces the cluster's server version, namespaces, custom kinds and problems.
	SetClusterInfo(*linkv1.Facts)
}

// BoundedSink is a Sink that lets callers wait for capacity before they call Put.
type BoundedSink interface {
	Sink
	// Admit waits until the sink has capacity for one resource, and then calls process. Callers are admitted in turn,
	// so process must not block. Put and Delete do not block if they are called with the context of process.
	Admit(ctx context.Context, process func(context.Context)) error
}

// PartialSink is a Sink that holds back the changes of a kind until the kind is synced.
type PartialSink interface {
	Sink
	// MarkPartlySynced signals that kind t is watched in some namespaces, while the list of another namespace fails.
	// Changes must no longer be held back. Nothing may be deleted for being absent, because the list is incomplete.
	MarkPartlySynced(t cats.Type)
}
