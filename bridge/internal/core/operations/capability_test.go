package operations

import (
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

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
