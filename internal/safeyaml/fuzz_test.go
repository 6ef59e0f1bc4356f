package safeyaml

import (
	"encoding/json"
	"slices"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/testing/largeyaml"
)

// FuzzReader checks that the measurements are upper bounds. A small input that breaks one could be scaled up.
func FuzzReader(f *testing.F) {
	for _, seed := range []string{
		"a: &a {b: [1, yes, ~]}\nc: {<<: *a, d: *a} # comment\n---\n- - ? x\n    : |\n      text\n...\n",
		`{"a":"\"<\ud800","a":[{},1e999]} null {}`, "{} \n- &a [x]\n- *a", "{a,b,? c}", "[a: ,? ,[]]", "&a [*a]",
		"%TAG !a! tag:yaml.org,2002:\r--- [&a !a!binary AAAA, *a]", "-\u2028-\u0085- >\n a", "\uFEFF\uFEFFa:\n#- b",
		"---\n---\n", "[&a [1], *a] '", toUTF16("- &a [1]\n- *a"), largeyaml.Merges(2), largeyaml.Dense(3),
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		checkEstimate(t, content)
		checkMeasurement(t, content)
		checkSameAsKubectl(t, content)
	})
}

func checkEstimate(t *testing.T, content []byte) {
	pending, _ := Parse(content) // The documents before an error count too.
	nodes := 0
	for ; len(pending) > 0; nodes++ {
		if pending[0].Kind == yaml.AliasNode && !mayHaveAliases(content) {
			t.Fatal("an alias was not detected")
		}
		pending = append(pending[1:], pending[0].Content...)
	}
	if estimate, _ := checkText(content); nodes > estimate {
		t.Fatalf("parsed %d nodes, but estimated %d", nodes, estimate)
	}
}

func checkMeasurement(t *testing.T, content []byte) {
	converted, err := ToJSON(content)
	var value any
	if err != nil || json.Unmarshal(converted, &value) != nil {
		return
	}
	b, _ := measureDocument(content) // ToJSON has accepted the content.
	if got := countValues(value); got > b.values-valuesPerDocument+1 {
		t.Fatalf("decoded %d values, but measured %d", got, b.values-valuesPerDocument)
	}
	// Short escape sequences double a string, and a number such as 1e20 is written in full.
	const maxBytesPerValue = 25
	if len(converted) > 2*b.bytes+maxBytesPerValue*b.values {
		t.Fatalf("decoded %d bytes, but measured %d", len(converted), b.bytes)
	}
}

func countValues(value any) int {
	count := 1
	switch value := value.(type) {
	case map[string]any:
		for _, inner := range value {
			count += 1 + countValues(inner)
		}
	case []any:
		for _, inner := range value {
			count += countValues(inner)
		}
	}
	return count
}

// checkSameAsKubectl compares JSON streams. All other streams go through kubectl's own decoder.
func checkSameAsKubectl(t *testing.T, content []byte) {
	stream, err := measureManifests(content)
	if err != nil || stream.jsonDocuments == nil {
		return
	}
	got, gotErr := collect(VisitManifests, content)
	want, wantErr := collect(decodeAsKubectl, content)
	if gotErr != nil || wantErr != nil || !slices.Equal(got, want) {
		t.Fatalf("got %q (%v), but kubectl reads %q (%v)", got, gotErr, want, wantErr)
	}
}
