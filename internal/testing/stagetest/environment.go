package stagetest

import (
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// Environment is a bridge with its clusters. A cluster is identified by its index. The methods without an error fail
// the test themselves, and are called only on its goroutine.
type Environment interface {
	// Name returns the name of the group, and of an empty namespace in each cluster.
	Name() string
	// Accounts returns the account of each cluster, in the order of the waves.
	Accounts() []string
	// SetGroup creates or replaces the group. It has one member in each wave, and skips disconnected members.
	SetGroup(Group)
	// CanDisconnect reports whether SetConnected supports a cluster.
	CanDisconnect(cluster int) bool
	SetConnected(cluster int, isConnected bool)

	// Rollout makes one of the plugin's calls, and returns the frames of the response.
	Rollout(*clouddriverv1.RolloutRequest) []*clouddriverv1.RolloutResponse
	// Read runs one of Clouddriver's reads on the group, and returns its output. planning can be nil.
	Read(planning *clouddriverv1.Planning, arguments []string) ([]byte, error)

	Abort(rolloutID string)
	// AwaitRollback waits for the automatic rollback of a failed rollout, if there is one.
	AwaitRollback(rolloutID string)
	// RollBack and Sync return an error unless they have succeeded completely.
	RollBack(rolloutID string) error
	Sync() error
	Drift() Drift

	// List, Create and Patch access the namespace of a cluster directly. They are safe for concurrent use.
	List(cluster int, kind string) ([]unstructured.Unstructured, error)
	Create(cluster int, manifest string) error
	Patch(cluster int, patch Patch) error
}

// Group has the settings that a sequence varies.
type Group struct {
	Members      []int
	AutoRollback bool
	// Soak applies to each wave.
	Soak time.Duration
}

// Drift is the result of a drift check.
type Drift struct{ HasChanges, IsIncomplete bool }

// Patch is a strategic merge patch that does not go through Fairlead.
type Patch struct {
	Kind, Name, Manager, Body string
	// IsScale selects the scale subresource.
	IsScale bool
}
