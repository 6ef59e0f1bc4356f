package operations

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/fairlead/fairlead/proto/link"
)

// lastUnrestrictedField has, for each message of an operation, the last field that is safe to send to every supported
// agent: the agent implements the field, rejects the operation, or omits something whose absence the caller detects.
// An agent silently ignores other fields that it does not know, so each later field needs a case in fieldCapability.
var lastUnrestrictedField = map[protoreflect.Name]protoreflect.FieldNumber{
	"Operation": 17, "Rehearsal": 1, "Caller": 2, "Get": 9, "List": 8, "Apply": 7, "Create": 5, "Replace": 4,
	"Delete": 10, "Logs": 11, "Scale": 6, "Patch": 7, "RolloutHistory": 4, "RolloutUndo": 4, "Rollout": 3, "Top": 4,
}

// fieldCapability returns the level that an agent needs to honor a field. No agent gets a field that is not listed.
func fieldCapability(field protoreflect.FieldDescriptor) link.Capability {
	if field.Number() <= lastUnrestrictedField[field.ContainingMessage().Name()] {
		return 0
	}
	return link.Current + 1
}

// requiredCapability returns the level that an agent needs for the fields that are set in a message.
func requiredCapability(m protoreflect.Message) (level link.Capability) {
	for field, value := range m.Range {
		level = max(level, fieldCapability(field))
		if field.Message() != nil && field.Cardinality() != protoreflect.Repeated {
			level = max(level, requiredCapability(value.Message()))
		}
	}
	return level
}
