package accounthealth

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// ToProto returns the API message for the account, without its epoch and its findings.
func (r *Result) ToProto() *adminv1.Account {
	a := &adminv1.Account{
		Name:        r.Name,
		State:       string(r.State),
		Health:      string(r.Health),
		Problem:     r.Problem.Text,
		ProblemCode: string(r.Problem.Code),
		Since:       timestampOrNil(r.Since()),
		Freeze:      r.Freeze,
	}
	switch {
	case r.Registered != nil:
		r.setRegisteredFields(a)
	case !r.ReturnedAt.IsZero():
		a.LastSeen = timestamppb.New(r.ReturnedAt)
	case r.Dynamic != nil:
		a.Agent = r.Dynamic.Agent
	}
	if r.Dynamic != nil {
		a.Labels = r.Dynamic.Labels
	}
	if r.basicState() == StateRejected || r.State == StateWaiting || r.isNotLoaded() {
		a.Agent = r.unservedAgent().Agent
		a.Bridges = []string{r.unservedAgent().Bridge}
	}
	if r.State == StateWaiting {
		a.Problem = r.WaitingAgent.String()
		a.ProblemCode = string(reasoncode.WaitingForHandover)
	}
	return a
}

func (r *Result) setRegisteredFields(a *adminv1.Account) {
	registered := r.Registered
	a.Agent = registered.DeclaringAgent
	a.Labels = registered.Declaration.GetLabels()
	a.ServerVersion = registered.Facts.GetServerVersion()
	a.Namespaces = uint32(len(registered.Facts.GetNamespaces()))
	a.LastSeen = timestampOrNil(registered.LastSeen)
	a.Paused = !r.PausedAt.IsZero()
	if mode, isKnown := registered.CacheFields(); isKnown {
		a.CacheFields = string(cmp.Or(mode, cachefields.Full))
	}

	if registered.IsConnected() {
		a.ConnectedSince = timestamppb.New(registered.ConnectedSince)
	}
	a.Bridges = registered.OtherBridges
	if len(registered.LocalSessionIDs) > 0 {
		a.Bridges = append(slices.Clone(registered.OtherBridges), r.Bridge.Name)
	}

	r.setKinds(a)
}

// FindingsToProto returns the API messages for the account's findings.
func (r *Result) FindingsToProto() (list []*adminv1.Finding) {
	for _, f := range r.Findings() {
		message := f.ToProto()
		message.Since = timestampOrNil(f.Since)
		list = append(list, message)
	}
	return list
}

func timestampOrNil(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}
