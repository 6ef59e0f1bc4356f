package kubectl

import (
	"fmt"
	"strings"
	"testing"
)

func TestSplitClientFlags_LeavesJSONAndStandardInputForTheBridge(t *testing.T) {
	for line, want := range map[string]string{
		"get pods":                             "[-o json get pods]  [] false",
		"get pods -oyaml":                      "[get pods -o json] yaml [] false",
		"--output wide get pods -l -o=x":       "[-o json get pods -l -o=x] wide [] false",
		"apply -f - -o json --record":          "[apply -f - -o json --record] json [-] false",
		"apply -R -f=a,b --filename c -n -f":   "[-o json apply -f - -n -f]  [a b c] true",
		"create --force-conflicts -f- -o=name": "[create --force-conflicts -f - -o json] name [-] false",
		"apply -f":                             "[-o json apply -f]  [] false",
		"delete -f a --wait=false":             "[delete --wait=false]  [a] false",
		"logs -f web":                          "[logs -f web]  [] false",
		"drain node":                           "[drain node]  [] false",
	} {
		c := SplitClientFlags(strings.Fields(line))
		if got := fmt.Sprintf("%v %s %v %t", c.Arguments, c.OutputFormat, c.Filenames, c.IsRecursive); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestValidateVerb_AcceptsOnlyImplementedVerbs(t *testing.T) {
	for line, isValid := range map[string]bool{"get pods": true, "describe pod web": true, "drain node": false} {
		if err := SplitClientFlags(strings.Fields(line)).ValidateVerb(); (err == nil) != isValid {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestValidateAsDescribe_NamesUnsupportedFlag(t *testing.T) {
	if err := SplitClientFlags(strings.Fields("get pod web -n shop")).ValidateAsDescribe(); err != nil {
		t.Error(err)
	}
	err := SplitClientFlags(strings.Fields("get pod web --unknown")).ValidateAsDescribe()
	if err == nil || !strings.Contains(err.Error(), "--unknown") {
		t.Errorf("got %v", err)
	}
}
