package cmdutil

import (
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/internal/humantime"
)

// AllowDaysInDurationFlags makes the duration flags of a command accept days, as in 7d or 1d12h.
func AllowDaysInDurationFlags(c *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if f.Value.Type() != "duration" {
			return
		}
		f.Value = durationWithDays{f.Value}
		if d, err := time.ParseDuration(f.DefValue); err == nil {
			f.DefValue = humantime.Format(d) // pflag omits a default of "0" from the help.
		}
	}
	c.Flags().VisitAll(wrap)
	c.PersistentFlags().VisitAll(wrap)
}

// durationWithDays is the value of a duration flag that also accepts days.
type durationWithDays struct{ pflag.Value }

func (v durationWithDays) Set(text string) error {
	d, err := humantime.Parse(text)
	if err != nil {
		return err
	}
	return v.Value.Set(d.String())
}

// ConvertDaysToHours rewrites the duration in a string flag to use hours instead of days, because the bridge cannot
// parse days. For example, "1d" becomes "24h0m0s".
func ConvertDaysToHours(flag, text string) (string, error) {
	if text == "" {
		return "", nil
	}
	d, err := humantime.Parse(text)
	switch {
	case err != nil:
		return "", UsageErrorf("--%s: %v", flag, err)
	case d < 0:
		return "", UsageErrorf("--%s must not be negative, got %s", flag, text)
	case !strings.Contains(text, "d"):
		return text, nil
	}
	return d.String(), nil
}
