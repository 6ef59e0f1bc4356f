package main

import "testing"

func TestParseComponent_AcceptsNamesOfStatus(t *testing.T) {
	for _, test := range []struct {
		arguments []string
		want      int
	}{{[]string{"agent"}, 0}, {[]string{"agent", "5"}, 5}, {[]string{"agent-5"}, 5}} {
		component, n, err := parseComponent(test.arguments)
		if err != nil || component != "agent" || n != test.want {
			t.Errorf("%v: got %s %d (error: %v), want agent %d", test.arguments, component, n, err, test.want)
		}
	}
	if _, _, err := parseComponent([]string{"agent-5", "1"}); err == nil {
		t.Error("two indexes are accepted")
	}
}
