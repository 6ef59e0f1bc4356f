package kubectl

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// The plugin finds the verb of a command line to tell a read from a change, so it must skip the same values.
func TestFlags_MatchThePlugin(t *testing.T) {
	source, err := os.ReadFile(
		"../../../../../plugin-descriptor/src/main/java/io/fairlead/clouddriver/core/commands/AgentJobExecutor.java")
	must.NoError(t, err)
	got := regexp.MustCompile(`-[\w-]+`).FindAllString(
		string(regexp.MustCompile(`FLAGS_WITH_VALUE =[^;]*`).Find(source)), -1)
	var want []string
	all := newFlags("")
	all.addAllFlags()
	all.flagSet.VisitAll(func(f *pflag.Flag) { want = append(want, "--"+f.Name, "-"+f.Shorthand) })
	want = slices.DeleteFunc(want, func(flag string) bool { return !all.takesNextArgument(flag) })
	if slices.Sort(want); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
		t.Errorf(`set FLAGS_WITH_VALUE in AgentJobExecutor.java to "%s"`, strings.Join(want, `", "`))
	}
}
