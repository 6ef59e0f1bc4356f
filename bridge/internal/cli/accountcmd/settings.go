package accountcmd

import (
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/internal/inheritance"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// printSettings prints the settings in effect, and names those that come from the replaced built-in account.
func printSettings(w io.Writer, declaration string) {
	var fields map[string]any
	if json.Unmarshal([]byte(declaration), &fields) != nil {
		return
	}
	delete(fields, "unsetSettings")
	delete(fields, "inherited")        // It also has the values that the agent overrides.
	compact, _ := json.Marshal(fields) // A decoded JSON value always encodes.
	output.PrintRow(w, "SETTINGS", string(compact))

	declared := &linkv1.Account{}
	if (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(declaration), declared) != nil {
		return
	}
	names := slices.Sorted(maps.Keys(inherit.Settings(declared.GetInherited())))
	names = slices.DeleteFunc(names, func(name string) bool { return !inheritance.IsInheritable(declared, name) })
	if len(names) > 0 {
		output.PrintRow(w, "INHERITED", strings.Join(names, ", "))
	}
}
