package call

import (
	"cmp"
	"context"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// Caller identifies the user, the pipeline execution and the Spinnaker application that requested an operation, where
// they are known. Execution is the value of Orca's header, which usually has the form "execution:stage:task".
type Caller struct {
	User, Execution, Application string
	// DisplayName replaces User in records if it is set. Agents always impersonate User.
	DisplayName string
	// Access limits the members that a Spinnaker user can reach through a group. It is nil for users of the admin API,
	// which has its own roles. It is not stored, because each call brings the current value.
	Access *clouddriverv1.UserAccess `json:"-"`
	// IsTeam is true for a team role of the admin API, which must stay within the namespaces of each account. It is
	// stored, so that the limit also applies to a rollback that resumes later.
	IsTeam bool `json:",omitempty"`
	// IsDeck is true for a read whose result is only displayed. Such a read does not wait for a disconnected agent, and
	// its result may omit clusters.
	IsDeck bool `json:"-"`
}

// Actor returns the name under which the caller's operations are recorded.
func (c Caller) Actor() string { return cmp.Or(c.DisplayName, c.User) }

type callerKey struct{}

// WithCaller returns a copy of ctx that passes c to a Runner.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the Caller that WithCaller stored in ctx.
func CallerOf(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}
