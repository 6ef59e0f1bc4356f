package testenv

import "testing"

// Programs for release 0.3.0 assign the services of an environment to these types.
var _ = Env{Gate: &Gate{URL: "url"}, Orca: &Orca{PID: 1}}

func TestArtifacts_HasFieldsOfBothReleases(t *testing.T) {
	c := ClouddriverArtifacts{Java: "java", ClassPath: "lib/*", ClouddriverMain: "Main", Jakarta: true}
	want := Artifacts{ClouddriverArtifacts: c, Java: "java", ClassPath: "lib/*", ClouddriverMain: "Main", Jakarta: true}
	if got := newArtifacts(c); *got != want {
		t.Errorf("got %+v, want %+v", *got, want)
	}
}
