package groupspec

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func byName(patterns ...string) Wave { return Wave{Selector: &WaveSelector{Accounts: patterns}} }

func inRegion(pattern string) Wave {
	return Wave{Selector: &WaveSelector{Labels: map[string]string{"region": pattern}}}
}

func sixMembers() map[string]map[string]string {
	return map[string]map[string]string{
		"a": nil, "b": {"region": "eu"}, "c": nil, "d": {"region": "eu"}, "e": {"region": "us"}, "f": nil,
	}
}

func TestWaveAssignment_CombinesSelectorsAndSizes(t *testing.T) {
	both := Wave{Selector: &WaveSelector{Accounts: []string{"a", "b"}, Labels: map[string]string{"region": "*"}}}
	for want, waves := range map[string][]Wave{
		"a||bcdef": {{Accounts: 1}, {Share: 0.1}},
		"f|bd|ace": {byName("f"), inRegion("eu")},
		"f|ab|cde": {byName("f"), {Share: 0.5}},
		"bd||acef": {inRegion("eu"), {Accounts: 2}},
		"b|a|cdef": {{Accounts: 1}, byName("a")},
		"acef|bd|": {{Share: 1}, inRegion("eu")},
		"b|acdef":  {both},
	} {
		assignment, err := (&Spec{Waves: waves}).AssignWaves(sixMembers())
		var got []string
		for _, wave := range assignment.Split(strings.Split("abcdef", "")) {
			got = append(got, strings.Join(wave.Members, ""))
		}
		if err != nil || strings.Join(got, "|") != want {
			t.Errorf("got %q, %v; want %s", got, err, want)
		}
	}
}

func TestWave_RoundsPercentageExactly(t *testing.T) {
	for percent := 1; percent <= 100; percent++ {
		w, err := ParseWaveSize(fmt.Sprint(percent, "%"), false)
		if got := w.cumulativeSize(100); err != nil || got != percent {
			t.Errorf("%d%% of 100 members = %d, %v", percent, got, err)
		}
	}
}

func TestAssignWaves_RejectsEmptyAndOverlappingSelectors(t *testing.T) {
	for want, waves := range map[string][]Wave{
		"waves[1] (label region=mars) matches no member":                                 {{Accounts: 1}, inRegion("mars")},
		"waves[0] (accounts v, w, x and 2 more) matches no member":                       {byName("v", "w", "x", "y", "z")},
		`waves[0] (accounts d, b) and waves[1] (label region=eu) both match account "b"`: {byName("d", "b"), inRegion("eu")},
	} {
		if _, err := (&Spec{Waves: waves}).AssignWaves(sixMembers()); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestValidate_RejectsImpossibleSoak(t *testing.T) {
	const longest = time.Duration(1<<63 - 1)
	for _, c := range []struct {
		first, second, settle time.Duration
		want                  string
	}{
		{30 * time.Minute, 25 * time.Minute, time.Minute, "[]"},
		{30 * time.Minute, 26 * time.Minute, time.Minute, "waves: the soak times add up to 56m, but the limit is 55m"},
		{longest, longest, time.Minute, "but the limit is 55m"},
		{0, time.Minute, 0, "waves[1].soak: a soak of 1m needs health checks"},
	} {
		s := Spec{Name: "shops", ReadinessTimeout: c.settle, Waves: []Wave{{Accounts: 1, Soak: c.first},
			{Share: 1, Soak: c.second}}}
		if got := fmt.Sprint(s.Validate(nil)); !strings.Contains(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
