package migratecmd

import (
	"strings"
	"testing"
)

func TestWithPlaceholder_ReplacesOnlyArguments(t *testing.T) {
	got := replaceAccountWithPlaceholder("redeploy that agent with a token (fairlead token create --accounts agent)", "agent")
	if want := "redeploy that agent with a token (fairlead token create --accounts NAME)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestParseWaveSize_AcceptsCountsAndPercentages(t *testing.T) {
	for _, c := range []struct {
		text string
		all  int
		want uint32
	}{{"10%", 300, 30}, {"10%", 5, 1}, {" 25 ", 300, 25}, {"100%", 7, 7}, {"1 %", 1001, 11}, {"10%", 0, 1}} {
		if got, err := parseWaveSize(c.text, c.all); err != nil || got != c.want {
			t.Errorf("%q of %d: %d, %v; want %d", c.text, c.all, got, err, c.want)
		}
	}
	for _, invalid := range []string{"", "0", "0%", "101%", "-1", "ten", "%", "1.5%"} {
		if got, err := parseWaveSize(invalid, 100); err == nil || !strings.Contains(err.Error(), "--wave") {
			t.Errorf("%q: %d, %v", invalid, got, err)
		}
	}
}
