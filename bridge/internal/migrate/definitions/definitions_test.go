package definitions

import (
	"encoding/base64"
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

const testKubeconfig = `{"apiVersion":"v1","kind":"Config","current-context":"c",` +
	`"clusters":[{"name":"c","cluster":{"server":"https://10.0.0.1:6443"}}],` +
	`"users":[{"name":"u","user":{"token":"s3cret-of-a-cluster"}}],` +
	`"contexts":[{"name":"c","context":{"cluster":"c","user":"u"}}]}`

// storedDefinition returns an account as the Armory Scale Agent stores it, with extraKeys appended.
func storedDefinition(extraKeys string) []byte {
	return fmt.Appendf(nil, `{"type":"kubernetes","kubeconfigContents":%q%s}`, testKubeconfig, extraKeys)
}

func TestParse_PreservesPermissions(t *testing.T) {
	for _, c := range []struct {
		name, definition, properties, want string
		note                               bool
	}{
		{"from the definition", `,"permissions":{"READ":["a"]}`, `{"permissions":{"READ":["b"]}}`,
			`{"permissions":{"READ":["a"]}}`, false},
		{"from the properties if the definition has none", ``, `{"permissions":{"READ":["b"]}}`,
			`{"permissions":{"READ":["b"]}}`, false},
		{"with whitespace, which Armory ignored", `,"permissions":{"WRITE":["site reliability"]}`, ``,
			`{"permissions":{"WRITE":["site reliability"]}}`, true},
		{"unrestricted", `,"permissions":{}`, `{}`, `{}`, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, notes, err := Parse(store.ArmoryAccount{Name: "a",
				Definition: storedDefinition(c.definition), Properties: []byte(c.properties)}, "", nil)
			if err != nil || d.AgentConfigJSON != c.want || (len(notes) > 0) != c.note {
				t.Errorf("%s, %v, %v", d.AgentConfigJSON, notes, err)
			}
		})
	}
	if _, _, err := Parse(store.ArmoryAccount{Name: "a", Definition: storedDefinition(`,"permissions":"everybody"`)}, "", nil); err == nil {
		t.Error("invalid permissions were accepted")
	}
}

func FuzzDefinitions(f *testing.F) {
	f.Add(storedDefinition(""), []byte(`{}`))
	f.Add([]byte(base64.StdEncoding.EncodeToString(storedDefinition(""))), []byte(nil))
	f.Add([]byte(`{"kubeconfigContents":1,"permissions":[[[]]]}`), []byte(`"x"`))
	f.Fuzz(func(t *testing.T, content, properties []byte) {
		d, _, err := Parse(store.ArmoryAccount{Name: "a", Definition: content, Properties: properties}, "", nil)
		if err == nil && (d.Name != "a" || len(d.Kubeconfig) == 0) {
			t.Errorf("%+v", d)
		}
		if err == nil {
			if _, err := dynamic.MinifyKubeconfig(d.Kubeconfig, "", nil); err != nil {
				t.Error(err)
			}
		}
	})
}
