package redact

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/internal/testing/largeyaml"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestText_OmitsMessageIfEmbeddedManifestsAreTooLarge(t *testing.T) {
	for _, aliases := range []int{15, 5000} { // Only the sum of the smaller manifests is too large.
		embedded := strings.Replace(largeyaml.Aliases(aliases), "ConfigMap", "Secret", 1)
		manifest := fmt.Appendf(nil, `{"kind":"ConfigMap","data":{"a":%q,"b":%[1]q}}`, embedded)
		op := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: manifest}}}

		got := Text(op, "the webhook denied the request: "+largeyaml.Secret)
		if strings.Contains(got, largeyaml.Secret) || !strings.Contains(got, "denied the request") {
			t.Errorf("with %d aliases, got %q", aliases, got)
		}
		if got := Text(op, ""); got != "" {
			t.Errorf("with %d aliases, an empty message became %q", aliases, got)
		}
	}
}

func TestValueFilter_OmitsMessageIfValuesExceedLimits(t *testing.T) {
	for name, c := range map[string]struct{ value, want string }{
		"ordinary": {"line", "unexpected"},
		"lines":    {strings.Repeat("line\n", maxManifestValueLines), "too large"},
		"bytes":    {strings.Repeat("x", maxManifestValueBytes), "too large"},
	} {
		manifest := fmt.Appendf(nil, `{"kind":"ConfigMap","data":{"a":%q,"b":"hunter22"}}`, c.value)
		op := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: manifest}}}

		got := NewValueFilter(op)("unexpected hunter22")
		if strings.Contains(got, "hunter22") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q and no value", name, got, c.want)
		}
	}
}

// secretBundle returns an operation with Secrets whose values have distinct lines. Its last value is largeyaml.Secret.
func secretBundle(secrets, lines int) *linkv1.Operation {
	var manifests []byte
	for i := range secrets {
		manifests = fmt.Appendf(manifests, `{"kind":"Secret","metadata":{"name":"s%d"},"stringData":{"a":"`, i)
		for j := range lines {
			manifests = fmt.Appendf(manifests, `<%x.%x>\n`, i, j)
		}
		manifests = append(manifests, `"}}`...)
	}
	manifests = fmt.Appendf(manifests, `{"kind":"Secret","stringData":{"a":%q}}`, largeyaml.Secret)
	return &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: manifests}}}
}

func TestText_OmitsMessageIfSecretsAreTooLarge(t *testing.T) {
	for name, c := range map[string]struct {
		op   *linkv1.Operation
		want string
	}{
		"many Secrets":   {secretBundle(1000, 20), "unexpected (omitted)"},
		"a large Secret": {secretBundle(1, 50_000), "unexpected (omitted)"},
		"a huge bundle":  {secretBundle(100, 8000), "too large"},
	} {
		got := Text(c.op, "denied the request: unexpected "+largeyaml.Secret)
		if strings.Contains(got, largeyaml.Secret) || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q and no value", name, got, c.want)
		}
		if !strings.Contains(got, "denied the request") {
			t.Errorf("%s: %q cannot be classified", name, got)
		}
	}
}

func TestText_KeepsOnlyNamesWithinLimits(t *testing.T) {
	longName := strings.Repeat("n", maxNameBytes+1)
	manifests := fmt.Sprintf(`{"kind":"Secret","metadata":{"name":%q},"stringData":{"a":%[1]q,"b":"last"}}`, longName)
	for i := range maxNames {
		manifests += fmt.Sprintf(`{"kind":"Pod","metadata":{"name":"p%d"}}`, i)
	}
	manifests += `{"kind":"Pod","metadata":{"name":"last"}}`

	got := Text(operationsWithPayload("", manifests)[0], fmt.Sprintf(`%q and "last"`, longName))
	if want := `"(omitted)" and "(omitted)"`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestText_RemovesStartOfValueThatIsLongerThanMessage(t *testing.T) {
	value := strings.Repeat("ä\"  long ", 2*maxMessageBytes)
	manifest := fmt.Appendf(nil, `{"kind":"Secret","stringData":{"a":%q}}`, value)
	op := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: manifest}}}

	for _, form := range []string{value, strconv.Quote(value)[1:], strings.Join(strings.Fields(value), " ")} {
		if got := Text(op, form); got != omittedValue+ellipsis {
			t.Errorf("got %.100q for %.30q", got, form)
		}
	}
}

func TestOutcome_OmitsMessagesAfterTooManySearches(t *testing.T) {
	warning := strings.Repeat("word ", 1500) + largeyaml.Secret
	outcome := &linkv1.Outcome{Warnings: slices.Repeat([]string{warning}, 100)}

	warnings := Outcome(secretBundle(100, 100), outcome).GetWarnings()
	if !strings.HasSuffix(warnings[0], "word (omitted)") || !strings.Contains(warnings[99], "too large") {
		t.Errorf("got %.100q first and %.100q last", warnings[0], warnings[99])
	}
	if strings.Contains(strings.Join(warnings, ""), largeyaml.Secret) {
		t.Error("a warning has the value")
	}
}

func TestRedaction_OmitsMessageIfNoSlotBecomesFree(t *testing.T) {
	original := inspectionSlots
	defer func() { inspectionSlots = original }()

	synctest.Test(t, func(t *testing.T) {
		inspectionSlots = make(chan struct{}) // No slot is ever free.
		large := secretBundle(1, minQueuedBytes/4)
		for _, got := range []string{Text(large, largeyaml.Secret), NewValueFilter(large)(largeyaml.Secret)} {
			if got != omittedMessage {
				t.Errorf("got %q for a large request", got)
			}
		}
		if got := Text(secretBundle(1, 1), largeyaml.Secret); got != omittedValue {
			t.Errorf("got %q for a small request", got)
		}
	})
}
