package cmdutil

import (
	"strings"

	"github.com/spf13/pflag"
)

// AccountPatternsVar defines a flag for a comma-separated list of account name patterns. It is like StringSliceVar,
// but also accepts names that contain double quotes.
func AccountPatternsVar(flags *pflag.FlagSet, patterns *[]string, name string, defaults []string, usage string) {
	flags.StringSliceVar(patterns, name, defaults, usage)
	flag := flags.Lookup(name)
	flag.Value = accountPatternsValue{flag.Value}
	if len(defaults) == 0 {
		flag.DefValue = "" // Otherwise, the help shows "(default [])".
	}
}

// accountPatternsValue wraps a string slice value, which parses its input as CSV.
type accountPatternsValue struct{ pflag.Value }

// Set adds the patterns in text. If text is not valid CSV, its quotes are part of the patterns.
func (v accountPatternsValue) Set(text string) error {
	if v.Value.Set(text) == nil {
		return nil
	}
	return v.Value.Set(`"` + strings.NewReplacer(`"`, `""`, ",", `","`).Replace(text) + `"`)
}
