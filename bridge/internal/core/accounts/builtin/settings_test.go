package builtin

import (
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// TestBuiltInAccounts_InRealClouddriver in package bridge checks the recorded list against each available release.
func TestProperties_CoverClouddriversAccount(t *testing.T) {
	recorded, err := os.ReadFile("testdata/properties.txt")
	must.NoError(t, err)
	for name := range strings.FieldsSeq(string(recorded)) {
		if Properties()[name].Reason == "" {
			t.Errorf("the property %q is neither inherited nor irrelevant; add it to Properties", name)
		}
	}
}

func TestEncodeSettings_DropsOtherValues(t *testing.T) {
	settings, err := EncodeSettings(map[string]any{
		"name": "prod", "kubeconfigContents": "secret", "newToken": "secret", "zone": "secret",
		"customResources":            []any{map[string]any{"kubernetesKind": "A.example.com", "new": "secret"}},
		"rawResourcesEndpointConfig": map[string]any{"new": "secret"},
	})
	must.NoError(t, err)
	if strings.Contains(string(settings), "secret") {
		t.Errorf("got %s", settings)
	}
}

func TestSettings_NeedAgreement(t *testing.T) {
	with := func(settings string) replica {
		account := Account{Name: "prod", Provider: kubernetes, Settings: json.RawMessage(settings)}
		return replica{Report: Report{Accounts: []Account{account}}}
	}
	plain := with(`{"name":"prod"}`)
	_, err := commonSettings([]replica{plain, with(`{"name":"prod","environment":"prod"}`)}, "prod")
	must.NoError(t, err)
	if _, err := commonSettings([]replica{plain}, "PROD"); !errors.Is(err, ErrNotDefined) {
		t.Errorf("another spelling: got %v, want ErrNotDefined", err)
	}

	for name, replicas := range map[string][]replica{
		"no report":        nil,
		"old plugin":       {plain, with("")},
		"different values": {plain, with(`{"name":"prod","namespaces":["a"]}`)},
		"partly defined":   {{}, plain},
	} {
		if _, err := commonSettings(replicas, "prod"); err == nil || errors.Is(err, ErrNotDefined) {
			t.Errorf("%s: got %v, want an error other than ErrNotDefined", name, err)
		}
	}
}

func TestReport_IsReadableByOlderBridges(t *testing.T) {
	text, err := Report{Host: "a", Accounts: []Account{{Name: "prod", Provider: kubernetes}}}.encode()
	must.NoError(t, err)
	var accounts []struct{ Name string }
	must.NoError(t, json.Unmarshal([]byte(text), &accounts))
	if len(accounts) != 2 || accounts[0].Name != "" || accounts[1].Name != "prod" {
		t.Errorf("got %v, want prod as the only name", accounts)
	}
}
