package plugin

import (
	"encoding/json"
	"errors"
	"io"
	"strings"

	"github.com/fairlead/fairlead/proto/cats"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file responds to Deck's reads of a disconnected account. Deck's details panels crash or keep loading after an
// error, so they get a placeholder. A cached copy would look current, could be applied with Deck's Edit action, and
// would bypass the cluster's RBAC for impersonated users.

const (
	// placeholderAPIVersion is served by no cluster, so a placeholder cannot be applied.
	placeholderAPIVersion = "disconnected.fairlead.io/v1"
	disconnectedReason    = "AgentDisconnected"
)

// isDeckRead reports whether the result of a command is only displayed. Of the lists, only events qualify, because
// Clouddriver shares other lists, such as the custom kinds, with pipelines.
func isDeckRead(m *clouddriverv1.ExecuteRequest, op *linkv1.Operation, mutation bool) bool {
	kinds := op.GetList().GetKinds()
	return m.GetFromDeck() && m.GetExecution() == "" && !mutation &&
		(op.GetList() == nil || len(kinds) == 1 && kinds[0] == "event")
}

// replaceDisconnectedResult returns a successful result if a read for a details panel has found no agent. It returns
// any other result unchanged.
func replaceDisconnectedResult(m *clouddriverv1.ExecuteRequest, r commandResult, output io.Writer) commandResult {
	var disconnected interface{ DescribeAgent() string }
	if !errors.As(r.err, &disconnected) {
		return r
	}
	replaced := commandResult{op: r.op, outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}
	switch get := r.op.GetGet(); {
	case r.op.GetTop() != nil:
	case r.op.GetList() != nil:
		_, replaced.err = io.WriteString(output, `{"apiVersion":"v1","kind":"List","items":[]}`)
	case get != nil && m.GetHealthCheck() != nil:
		message := disconnected.DescribeAgent() + " The current state is unknown, and cached data may be outdated."
		key := cats.Key{Type: cats.ParseType(get.GetKind()), Scope: get.GetNamespace(), Name: get.GetName()}
		replaced.health = &clouddriverv1.Health{State: clouddriverv1.Health_STATE_PROGRESSING,
			Notices: []*clouddriverv1.Health_Notice{{Reason: disconnectedReason, Message: message}}}
		if id, err := key.ID(m.GetAccount()); err == nil {
			replaced.health.ApplicationRow = &clouddriverv1.Health_CacheRow{Type: string(key.Type), Id: id}
		}
		replaced.err = json.NewEncoder(output).Encode(newPlaceholder(key, message))
	default:
		return r
	}
	return replaced
}

// newPlaceholder returns an object with the fields that Deck reads without checking that they exist.
func newPlaceholder(key cats.Key, message string) map[string]any {
	type object = map[string]any
	kind, _, _ := strings.Cut(string(key.Type), ".") // ParseType never returns an empty kind.
	return object{
		"apiVersion": placeholderAPIVersion,
		"kind":       strings.ToUpper(kind[:1]) + kind[1:],
		"metadata":   object{"name": key.Name, "namespace": key.Scope, "annotations": object{}, "labels": object{}},
		// Deck's Scale dialog starts with this count, which a scale rejects. A missing count would scale to zero.
		"spec": object{"replicas": -1},
		"status": object{"loadBalancer": object{},
			"conditions": []object{{"type": disconnectedReason, "status": "Unknown", "message": message}}},
	}
}
