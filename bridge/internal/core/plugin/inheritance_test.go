package plugin

import (
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestAccountDefinition_KeepsInheritedProperties(t *testing.T) {
	const file = "../accounts/builtin/testdata/inherited.json"
	content, err := os.ReadFile(file)
	must.NoError(t, err)
	var accounts []map[string]any
	must.NoError(t, json.Unmarshal(content, &accounts))

	var covered []string
	for _, account := range accounts {
		covered = append(covered, builtin.PropertyNames(account)...)
		settings, err := builtin.EncodeSettings(account)
		must.NoError(t, err)
		declaration := &linkv1.Account{}
		must.NoError(t, protojson.Unmarshal(settings, declaration))
		message, err := accountToProto(call.Account{Declaration: declaration}, false, true)
		must.NoError(t, err)
		received := message.GetDefinition().AsMap()
		received["defaultNamespace"] = message.GetDefaultNamespace() // The plugin applies it, not Clouddriver.
		for name, want := range account {
			if got := received[name]; !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got %v, want %v", name, got, want)
			}
		}
	}

	for name, property := range builtin.Properties() {
		if property.IsInherited && !slices.Contains(covered, name) {
			t.Errorf("%s has no example of the inherited property %q", file, name)
		}
	}
}
