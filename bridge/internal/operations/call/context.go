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
	// which has its own roles, and for older plugins. It is not stored, because each call brings the current value.
	Access *clouddriverv1.UserAccess `json:"-"`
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

type groupKey struct{}

// WithGroup returns a copy of ctx that tells a Runner that its operations reach their accounts through a group.
func WithGroup(ctx context.Context, group string) context.Context {
	return context.WithValue(ctx, groupKey{}, group)
}

// GroupOf returns the group that WithGroup stored in ctx.
func GroupOf(ctx context.Context) string {
	group, _ := ctx.Value(groupKey{}).(string)
	return group
}

// Resumption lets a client resume a command after the response was interrupted.
type Resumption struct {
	// Token identifies the command to resume. An earlier attempt passed it to SendToken. It is empty for a new command.
	Token string
	// SendToken sends the client the token with which it can resume the command. It is nil if the client cannot resume.
	SendToken func(resume string)
}

type resumptionKey struct{}

// WithResumption returns a copy of ctx that passes r to a Runner.
func WithResumption(ctx context.Context, r Resumption) context.Context {
	return context.WithValue(ctx, resumptionKey{}, r)
}

// ResumptionOf returns the Resumption that WithResumption stored in ctx.
func ResumptionOf(ctx context.Context) Resumption {
	r, _ := ctx.Value(resumptionKey{}).(Resumption)
	return r
}

type previewKey struct{}

// WithPreview returns a copy of ctx that tells a Runner that no change follows its dry runs, so a freeze allows them.
func WithPreview(ctx context.Context) context.Context {
	return context.WithValue(ctx, previewKey{}, true)
}

// IsPreview reports whether ctx comes from WithPreview.
func IsPreview(ctx context.Context) bool { return ctx.Value(previewKey{}) != nil }
