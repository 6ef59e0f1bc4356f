package safeyaml

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/largeyaml"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func requireRejection(t *testing.T, err error, want string) {
	t.Helper()
	if !IsRejection(err) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), largeyaml.Secret) {
		t.Fatalf("got %.300v, want a rejection with %q and without the secret", err, want)
	}
}

func collect(decode func([]byte, func([]byte) error) error, content []byte) (documents []string, err error) {
	err = decode(content, func(document []byte) error {
		if len(document) > 0 && string(document) != "null" {
			documents = append(documents, string(document))
		}
		return nil
	})
	return documents, err
}

func toUTF16(ascii string) string {
	return "\xFF\xFE" + strings.Join(strings.Split(ascii, ""), "\x00") + "\x00"
}

func TestReader_RejectsExpandingDocuments(t *testing.T) {
	repeat := strings.Repeat
	for name, c := range map[string]struct{ text, want string }{
		"aliases":      {largeyaml.Aliases(5000), "more than 16 MiB"},
		"aliased keys": {"- &a " + repeat("x", 1e5) + repeat("\n- *a : 1", 2000), "more than 16 MiB"},
		"binary":       {"- &a !!binary " + repeat("AAAA", 25e3) + repeat("\n- *a", 100), "more than 16 MiB"},
		"escapes":      {"- &a " + repeat("<", 1e5) + repeat("\n- *a", 100), "more than 16 MiB"},
		"merge keys":   {largeyaml.Merges(9), "values after expanding aliases"},
		"cycle":        {"a: &s3cret [*s3cret]", "line 1: an alias refers to itself"},
		"dense list":   {largeyaml.Dense(2e6), "more than 1000000 values"},
		"dense keys":   {"{" + repeat("a,", 6e5) + "}", "more than 1000000 values"},
		"dense block":  {repeat("-\u2028", 11e5), "more than 1000000 values"},
		"dense JSON":   {`{"a":[` + repeat("{},", 1e6) + "{}]}", "values"},
		"comments":     {repeat("#\r\r", 1e6), "more than 1000000 values"},
		"deep JSON":    {repeat(`{"a":`, 9000) + "1" + repeat("}", 9000), "more than 16 MiB"},
		"tags":         {"%TAG !a! " + repeat("x", 1e5) + "\r--- [" + repeat("!a!b 1,", 1e4) + "]", "%TAG"},
		"UTF-16":       {toUTF16(largeyaml.Aliases(1000)), "aliases"},
	} {
		t.Run(name, func(t *testing.T) {
			content := []byte(c.text)
			_, err := ToJSON(content)
			requireRejection(t, err, c.want)
			requireRejection(t, Unmarshal(content, new(any)), c.want)
			requireRejection(t, CheckManifests(content), c.want)
		})
	}
}

func TestVisitManifests_RejectsStreamBeforeFirstVisit(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"sum of documents":   {strings.Repeat(largeyaml.Aliases(40)+"---\n", 3), "more than 16 MiB"},
		"YAML after JSON":    {"{}" + largeyaml.Aliases(5000), "more than 16 MiB"},
		"after syntax error": {"a: [\n---\n" + largeyaml.Aliases(5000), "more than 16 MiB"},
		"empty documents":    {strings.Repeat("{}", 1e5), "more than 500000 values"},
		"unknown size":       {"a: &s3cret 1\nb: *s3cret\nc: [", "invalid YAML in a document that may have aliases"},
		"byte-order mark":    {"a: &a '\uFEFF'\nb: *a", "byte-order mark"},
	} {
		t.Run(name, func(t *testing.T) {
			documents, err := collect(VisitManifests, []byte(c.text))
			requireRejection(t, err, c.want)
			if len(documents) > 0 {
				t.Errorf("visited %d documents", len(documents))
			}
		})
	}
}

func TestCheckManifests_DoesNotMentionAbsentAliases(t *testing.T) {
	for _, text := range []string{strings.Repeat("{}", 1e5), `{"a":"` + strings.Repeat("<", 4e6) + `"}`} {
		err := CheckManifests([]byte(text))
		requireRejection(t, err, "split the input")
		if strings.Contains(err.Error(), "alias") {
			t.Errorf("got %q for input without aliases", err)
		}
	}
}

func TestParse_LimitsMappings(t *testing.T) {
	_, err := Parse([]byte(strings.Repeat("s3cret: 1\n", 5000)))
	requireRejection(t, err, "too many duplicate keys")

	var text []byte
	for i := range limits.MappingKeys + 1 {
		text = fmt.Appendf(text, "k%d: 1\n", i)
	}
	_, err = Parse(text)
	requireRejection(t, err, "more than 20000 keys")
}

func TestVisitManifests_KeepsMeaningOfAnchors(t *testing.T) {
	got, err := collect(VisitManifests, []byte("a: &a {p: yes, q: 010}\nb: {<<: *a, q: 2}\n---\n---\nc: 1"))
	must.NoError(t, err)
	want := []string{`{"a":{"p":true,"q":8},"b":{"p":true,"q":2}}`, `{"c":1}`}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReader_AcceptsLargeOrdinaryInput(t *testing.T) {
	dashboard := "data:\n  dashboard.json: |\n    " + strings.Repeat(`{"x":1,"y":[2,3]},`, 55_000) + "\n---\n"
	must.NoError(t, CheckManifests([]byte(strings.Repeat(dashboard, 4))))
	must.NoError(t, CheckManifests([]byte(`{"a":"`+strings.Repeat(`\",:[`, 3e6)+`"}`)))

	defaults := "- &defaults {kinds: [" + strings.Repeat("horizontalPodAutoscaler, ", 50) + "]}\n"
	_, err := Parse([]byte(defaults + strings.Repeat("- {<<: *defaults, name: a}\n", limits.AccountsPerAgent)))
	must.NoError(t, err)
}

func BenchmarkJSONManifest(b *testing.B) {
	content := []byte(`{"env":[` + strings.Repeat(`{"name":"LOG_LEVEL","value":"https://example.com"},`, 100) + `{}]}`)
	ignore := func([]byte) error { return nil }
	b.Run("kubectl", func(b *testing.B) {
		for b.Loop() {
			must.NoError(b, decodeAsKubectl(content, ignore))
		}
	})
	b.Run("safeyaml", func(b *testing.B) {
		for b.Loop() {
			must.NoError(b, VisitManifests(content, ignore))
		}
	})
}
