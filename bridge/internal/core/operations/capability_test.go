package operations

import (
	"io"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestFieldCapability_CoversEveryField(t *testing.T) {
	seen := map[protoreflect.FullName]bool{}
	var visit func(protoreflect.MessageDescriptor)
	visit = func(m protoreflect.MessageDescriptor) {
		seen[m.FullName()] = true
		for i := range m.Fields().Len() {
			field := m.Fields().Get(i)
			if fieldCapability(field) > link.Current {
				t.Errorf("older agents would ignore %s; add a level to link.Capability, and the field to fieldCapability",
					field.FullName())
			}
			if next := field.Message(); next != nil && field.Cardinality() == protoreflect.Repeated {
				t.Errorf("extend requiredCapability to the items of %s", field.FullName())
			} else if next != nil && !seen[next.FullName()] {
				visit(next)
			}
		}
	}
	visit((&linkv1.Operation{}).ProtoReflect().Descriptor())
}

func TestRouter_SendsNoFieldThatTheAgentWouldIgnore(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), waitTimeout)
	op := &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{Kind: "pod", Name: "web",
		Uid: "1"}}}
	ended := w.runAsync(t.Context(), "a", op, asMutation, io.Discard)
	old := w.OpenStream("old", "old", link.DeletePreconditions-1)
	w.AddRoute("old", "a", true)
	outcome := must.Receive(t, waitTimeout, "the outcome", ended).outcome
	if outcome.GetState() != linkv1.Outcome_STATE_NOT_STARTED || old.NextFrame() != nil ||
		!strings.Contains(outcome.GetReason(), "upgrade the agent") {
		t.Errorf("got %v, want an operation that was not sent", outcome)
	}

	current := w.connect("current", "current", "a") // During an upgrade, both agents serve the account.
	ended = w.runAsync(t.Context(), "a", op, asMutation, io.Discard)
	id, _ := current.expectStart("the delete")
	current.sendOutcome(id, doneOutcome())
	must.NoError(t, must.Receive(t, waitTimeout, "the outcome", ended).err)
}
