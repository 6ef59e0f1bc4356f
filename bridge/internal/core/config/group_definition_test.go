package config

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
)

const completeGroupFile = `name: shops
accounts: ["shop-*"]
except: [shop-test]
zones: [eu]
labels: {env: prod}
maxFailures: 2
skipDisconnected: true
waitForDisconnected: 90s
readinessTimeout: 10m
substitute: true
values: {replicas: 2, id: 9007199254740993, tag: "1.10", debug: false, day: 2026-01-02, text: "é😀 \"\\"}
overrides:
  - {labels: {tier: large}, values: {replicas: 6}}
  - {accounts: [shop-eu-1], values: {tag: "true"}}
waves:
  - {accounts: [shop-canary], soak: 5m}
  - {labels: {region: eu}, maxConcurrent: 10, soak: 0s}
  - 29%
  - {size: all, soak: 1m}
maxConcurrent: 20
autoRollback: true
syncOnConnect: true
`

func TestDecodeGroupFile_ReadsEverySetting(t *testing.T) {
	got, err := DecodeGroupFile("shops.yaml", []byte(completeGroupFile))
	want := groupspec.Spec{
		Name: "shops", Accounts: []string{"shop-*"}, Except: []string{"shop-test"}, Zones: []string{"eu"},
		Labels: map[string]string{"env": "prod"}, MaxFailures: 2, SkipDisconnected: true,
		WaitForDisconnected: 90 * time.Second,
		ReadinessTimeout:    10 * time.Minute, Substitute: true, MaxConcurrent: 20, AutoRollback: true,
		CanarySoak:    time.Minute,
		SyncOnConnect: true,
		Values: groupspec.Values{"replicas": int64(2), "id": int64(9007199254740993), "tag": "1.10", "debug": false,
			"day": "2026-01-02", "text": `é😀 "\`},
		Overrides: []groupspec.Override{
			{Labels: map[string]string{"tier": "large"}, Values: groupspec.Values{"replicas": int64(6)}},
			{Accounts: []string{"shop-eu-1"}, Values: groupspec.Values{"tag": "true"}},
		},
		Waves: []Wave{
			{Selector: &groupspec.WaveSelector{Accounts: []string{"shop-canary"}}, Soak: 5 * time.Minute},
			{Selector: &groupspec.WaveSelector{Labels: map[string]string{"region": "eu"}}, MaxConcurrent: 10,
				SkipSoak: true},
			{Share: 0.29}, {Share: 1, Soak: time.Minute},
		},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
	for key, field := range got.Fields() {
		if reflect.ValueOf(field).Elem().IsZero() {
			t.Errorf("the test file does not set %s", key)
		}
	}
}

func TestParseGroup_RestoresStoredDefinition(t *testing.T) {
	const minimal = "name: shops\naccounts: [a]\n"
	for _, file := range []string{completeGroupFile, minimal, minimal + "waves: []", minimal + "readinessTimeout: 3m",
		minimal + "readinessTimeout: 0s", minimal + "waves: [{size: 1, soak: 0s}, 10%]"} {
		want, err := DecodeGroupFile("shops.yaml", []byte(file))
		if err != nil {
			t.Fatal(err)
		}
		definition := want.Definition()
		request, err := definition.ToSetGroupRequest()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := ParseGroup(request.GetDefinition()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s\ngot %+v, %v\nwant %+v", request.GetDefinition(), got, err, want)
		}
		// The console decodes the stored JSON before it saves the definition again.
		var decoded groupspec.Definition
		err = groupspec.UnmarshalStrict([]byte(request.GetDefinition()), &decoded)
		if err != nil || !reflect.DeepEqual(decoded, definition) {
			t.Errorf("got %+v, %v\nwant %+v", decoded, err, definition)
		}
	}
}

func TestDecodeGroupFile_ReadsJSONThatIsNotYAML(t *testing.T) {
	g, err := DecodeGroupFile("shops.json", []byte("{\n\t\"values\": {\"a\": \"\\ud83d\\ude00 \u0085\x7f\\/\"}\n}"))
	if want := "😀 \u0085\x7f/"; err != nil || g.Values["a"] != want {
		t.Errorf("got %q, %v; want %q", g.Values["a"], err, want)
	}
}

func TestDecodeGroupFile_RejectsInvalidSettings(t *testing.T) {
	for content, want := range map[string]string{
		"":                                     "g.yaml: expected the settings of one group",
		"- name: a":                            "g.yaml: expected the settings of one group",
		"\nvalues: {a: [1]}":                   "g.yaml:2: values.a: a list is not allowed; use a string",
		"values: {a: {b: 1}}":                  "values.a: a mapping is not allowed",
		"values: {a: }":                        "values.a: null is not allowed",
		"values: {a: 1.10}":                    `values.a: 1.10 is not a plain 64-bit integer; write "1.10"`,
		"values: {a: 010}":                     `write "010"`,
		"values: {a: 9223372036854775808}":     `write "9223372036854775808"`,
		"values: {a: !!binary YQ==}":           "the YAML tag !!binary is not allowed",
		"values: {a: 1, a: 2}":                 "values.a: duplicate value",
		"values: [a]":                          "values: expected a mapping of names to values",
		"overrides: [{value: {a: 1}}]":         "did you mean values?",
		"overrides: [{values: {a: 0.5}}]":      "overrides[0].values.a: 0.5 is not",
		"waves: [{acounts: [a]}]":              "did you mean accounts?",
		"waves: [{accounts: a}]":               "waves[0].accounts: expected a list of patterns",
		"waves: [{soak: 1m}]":                  "waves[0]: accounts, labels or size is required",
		"waves: [{accounts: []}]":              "waves[0]: accounts, labels or size is required",
		"waves: [1, {size: 2, accounts: [a]}]": "waves[1]: size cannot be combined",
		"waves: [{size: all}, 5]":              `waves[0].size: invalid value "all"`,
		"waves: [{size: 1, soak: 5}]":          `waves[0].soak: invalid duration "5"`,
		"waves: [[1]]":                         "waves[0]: expected a mapping",
		"waves: 1":                             "waves: expected a list such as",
		"maxConcurrent: -1":                    "maxConcurrent: expected an integer, 0 or greater",
	} {
		if _, err := DecodeGroupFile("g.yaml", []byte(content)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %v\nwant %s", content, err, want)
		}
	}
}
