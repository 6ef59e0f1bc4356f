package health

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	kjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

type corpusCase struct {
	Name    string          `json:"name"`
	Want    string          `json:"want"`
	Differs string          `json:"differs"`
	Object  json.RawMessage `json:"object"`
}

// clouddriverResult is a line of testdata/golden/RELEASE.jsonl, which "bin/testenv golden-health" records from the
// status handlers of a real Clouddriver.
type clouddriverResult struct {
	Name, Message, Digest string
	Stable, Failed        bool
}

func (r clouddriverResult) state() State {
	switch {
	case r.Failed:
		return Failed
	case r.Stable:
		return Healthy
	}
	return Progressing
}

func readCorpus(t *testing.T) []corpusCase {
	t.Helper()
	text, err := os.ReadFile("testdata/corpus.yaml")
	must.NoError(t, err)
	var cases []corpusCase
	must.NoError(t, yaml.UnmarshalStrict(text, &cases))
	return cases
}

func readGolden(t *testing.T, file string) map[string]clouddriverResult {
	t.Helper()
	text, err := os.ReadFile(file)
	must.NoError(t, err)
	results := map[string]clouddriverResult{}
	for line := range bytes.Lines(text) {
		var result clouddriverResult
		must.NoError(t, json.Unmarshal(line, &result))
		results[result.Name] = result
	}
	return results
}

func checkJSON(t *testing.T, text []byte) Status {
	t.Helper()
	var object map[string]any
	must.NoError(t, json.Unmarshal(text, &object))
	return Check(object)
}

func TestCheck_ReportsStateAndReason(t *testing.T) {
	decoders := map[string]func([]byte, any) error{
		"float64": json.Unmarshal,
		"int64":   kjson.UnmarshalCaseSensitivePreserveInts,
		"json.Number": func(text []byte, into any) error {
			decoder := json.NewDecoder(bytes.NewReader(text))
			decoder.UseNumber()
			return decoder.Decode(into)
		},
	}
	for _, c := range readCorpus(t) {
		for numberType, decode := range decoders {
			var object map[string]any
			must.NoError(t, decode(c.Object, &object))
			status := Check(object)
			got := status.State.String()
			if status.Reason != "" {
				got += ": " + status.Reason
			}
			if got != c.Want {
				t.Errorf("%s with %s numbers:\n got  %s\n want %s", c.Name, numberType, got, c.Want)
			}
		}
	}
}

func TestCheck_MatchesClouddriver(t *testing.T) {
	files, err := filepath.Glob("testdata/golden/*.jsonl")
	must.NoError(t, err)
	if len(files) < 2 {
		t.Fatalf("want recordings of at least two releases, found %q", files)
	}
	cases := readCorpus(t)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			results := readGolden(t, file)
			for _, c := range cases {
				got, recorded := checkJSON(t, c.Object).State, results[c.Name]
				switch want := recorded.state(); {
				case recorded.Digest != fmt.Sprintf("%.8x", sha256.Sum256(c.Object)):
					t.Errorf(`%s: the recording is missing or outdated; run "bin/testenv golden-health"`, c.Name)
				case got == want && c.Differs != "":
					t.Errorf("%s: marked as different, but Clouddriver also reports %s", c.Name, want)
				case got != want && (c.Differs == "" || got == Healthy): // Healthy is never an allowed difference.
					t.Errorf("%s: got %s, Clouddriver reports %s (%s)", c.Name, got, want, recorded.Message)
				}
			}
		})
	}
}

// The statuses are the steps of an update. The controller deletes every old pod before it creates a new one.
func TestCheck_WaitsForRecreatedStatefulSet(t *testing.T) {
	for status, want := range map[string]State{
		`"replicas":2,"readyReplicas":2,"currentReplicas":2,"currentRevision":"old"`:                     Progressing,
		`"replicas":2,"readyReplicas":2,"currentRevision":"old"`:                                         Progressing,
		`"replicas":0,"currentRevision":"old"`:                                                           Progressing,
		`"replicas":2,"readyReplicas":1,"updatedReplicas":2,"currentRevision":"old"`:                     Progressing,
		`"replicas":2,"readyReplicas":2,"updatedReplicas":2,"currentReplicas":2,"currentRevision":"new"`: Healthy,
	} {
		got := checkJSON(t, []byte(`{"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"generation":2},
			"spec":{"replicas":2,"updateStrategy":{"type":"Recreate"}},
			"status":{"observedGeneration":2,"updateRevision":"new",`+status+`}}`))
		if got.State != want {
			t.Errorf("%s: got %+v, want %s", status, got, want)
		}
	}
}

func TestCheck_InvalidObjectIsProgressing(t *testing.T) {
	for name, object := range map[string]map[string]any{
		"nil":            nil,
		"no kind":        {"apiVersion": "v1"},
		"no apiVersion":  {"kind": "ConfigMap"},
		"kind is a list": {"apiVersion": "v1", "kind": []any{"Pod"}},
		"wrong field type": {"apiVersion": "v1", "kind": "Pod",
			"status": map[string]any{"phase": "Succeeded", "conditions": "none"}},
		"not JSON": {"apiVersion": "v1", "kind": "Pod", "spec": func() {},
			"status": map[string]any{"phase": "Succeeded"}},
	} {
		if got := Check(object); got.State != Progressing || got.Reason == "" {
			t.Errorf("%s: got %+v, want Progressing with a reason", name, got)
		}
	}
}

func TestCheck_ReasonIsOneShortLine(t *testing.T) {
	got := Check(map[string]any{"apiVersion": "v1", "kind": "Pod",
		"status": map[string]any{"phase": "Failed", "message": strings.Repeat("100% größer\n", 100)}})
	if !strings.HasPrefix(got.Reason, "Pod failed: 100% größer 100%") ||
		utf8.RuneCountInString(got.Reason) > maxReasonLength {
		t.Errorf("got reason %q", got.Reason)
	}
}

func TestHasRule_MatchesGroupAndKind(t *testing.T) {
	for typeName, want := range map[string]bool{
		"apps/v1 Deployment": true, "apps/v1 ReplicaSet": true, "apps/v1 StatefulSet": true, "apps/v1 DaemonSet": true,
		"batch/v1 Job": true, "v1 Pod": true,
		"v1 Service": false, "batch/v1 CronJob": false, "example.com/v1 Pod": false, "example.com/v1 Job": false,
		"apps.example.com/v1 StatefulSet": false,
	} {
		apiVersion, kind, _ := strings.Cut(typeName, " ")
		if got := HasRule(apiVersion, kind); got != want {
			t.Errorf("HasRule(%s) = %t, want %t", typeName, got, want)
		}
		// Only a kind without a rule is healthy regardless of its status.
		got := Check(map[string]any{"apiVersion": apiVersion, "kind": kind, "status": "anything"})
		if (got == Status{State: Healthy}) == want {
			t.Errorf("Check(%s) = %+v", typeName, got)
		}
	}
}

func TestState_ZeroValueIsProgressing(t *testing.T) {
	if got := (Status{}).State; got != Progressing {
		t.Errorf("got %s", got)
	}
}
