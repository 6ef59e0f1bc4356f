package groupcmd

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// describeSettings returns the settings that differ from their defaults, except those that other output shows.
func describeSettings(g *adminv1.Group) string {
	settings := groupspec.FileSettings(g.GetEffectiveDefinition())
	for _, key := range []string{"name", "waves", "values", "overrides"} {
		delete(settings, key)
	}
	return formatSettings(settings)
}

// warnAboutRemovedSettings prints the settings of the previous group, which may be nil, that its replacement omits.
// The warning has their values, so that the user can restore them.
func warnAboutRemovedSettings(c *cobra.Command, previous *adminv1.Group, replacement groupspec.Definition) error {
	encoded, err := json.Marshal(replacement)
	if err != nil {
		return err
	}
	removed := groupspec.FileSettings(previous.GetEffectiveDefinition())
	for key := range groupspec.FileSettings(string(encoded)) {
		delete(removed, key)
	}
	for key, flag := range flagsBySetting() {
		if c.Flags().Changed(flag) { // The user has turned the setting off.
			delete(removed, cmp.Or(groupspec.FileKeys()[key], key))
		}
	}
	if len(removed) > 0 {
		cmdutil.Warnf(c, `the new definition removes the settings {%s}; to change only some settings, use `+
			`"fairlead group edit"`, output.OneLine(formatSettings(removed)))
	}
	return nil
}

// formatSettings returns the content of a YAML flow mapping.
func formatSettings(settings map[string]json.RawMessage) string {
	entries := make([]string, 0, len(settings))
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		entries = append(entries, key+": "+string(settings[key]))
	}
	return strings.Join(entries, ", ")
}
