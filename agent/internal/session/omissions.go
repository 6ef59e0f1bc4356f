package session

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/link"
)

// maxRenderFailures limits the failures that one account remembers.
const maxRenderFailures = 100

// maxKeyLength leaves room for the reason in a message.
const maxKeyLength = 100

// renderFailures holds the errors of the resources that cannot be converted to rows.
type renderFailures map[cats.Key]error

// record applies the result of cats.Inventory.Put.
func (f *renderFailures) record(obj map[string]any, err error) {
	isInInventory := err == nil || errors.Is(err, cats.ErrTooMany) || errors.Is(err, cats.ErrTooLong)
	if isInInventory && len(*f) == 0 {
		return
	}
	key, keyErr := cats.KeyOf(obj)
	if keyErr != nil {
		return
	}

	delete(*f, key)
	if isInInventory || len(*f) >= maxRenderFailures {
		return
	}
	if *f == nil {
		*f = renderFailures{}
	}
	(*f)[key] = err
}

func (f *renderFailures) clearKind(t cats.Type) {
	maps.DeleteFunc(*f, func(key cats.Key, _ error) bool { return key.Type == t })
}

// describeOmissions returns a sentence about the resources that cannot be cached, or "". The caller holds Session.mu.
func (a *accountSink) describeOmissions(status link.CacheStatus) string {
	var examples []string
	for _, p := range a.Inventory.Problems() {
		// A user can rename neither an event nor a kind, and a kind with a long name loses only links.
		if p.Key.Name != "" && p.Key.Type != "event" {
			examples = append(examples, truncate.Text(p.Key.String(), maxKeyLength)+": "+p.Reason)
		}
	}
	for _, err := range a.renderFailures {
		examples = append(examples, err.Error())
	}
	count := len(examples) + status.RejectedRows
	r := status.FirstRejected
	if status.RejectedRows > 0 {
		examples = append(examples,
			fmt.Sprintf("%s %s: %s", r.GetGroup().GetType(), strings.TrimPrefix(r.GetKey(), "/"), r.GetReason()))
	}

	switch {
	case count == 0 && r != nil:
		return "the cache omits relationships: " + r.GetReason()
	case count == 0:
		return ""
	case count == 1:
		return "the cache omits " + examples[0]
	default:
		return fmt.Sprintf("the cache omits %d resources, such as %s", count, slices.Min(examples))
	}
}
