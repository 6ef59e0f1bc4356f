package config

import (
	"fmt"
	"reflect"
	"strings"
)

// alias is the earlier name of a renamed setting. The bridge accepts it without a warning, because bridges of the
// previous release may read the same file, and reject the current name.
type alias struct {
	// section is the end of the path of the mapping that contains the setting.
	section           string
	earlierName, name string
	// installedValue is what the install manifests assign to the earlier name's variable, so that an older bridge still
	// gets it. That value is not the user's choice, so the current name's variable overrides it.
	installedValue string
}

// aliases lists the renamed settings.
var aliases = []alias{
	{section: "accounts", earlierName: "groupBrake", name: "circuitBreakerPercent"},
	{section: "accounts", earlierName: "maximumBytesOfIdentity", name: "maximumBytesPerIdentity"},
	{section: "accounts", earlierName: "maximumOfIdentity", name: "maximumPerIdentity"},
	{section: "agents", earlierName: "own", name: "directAddress"},
	{section: "agents", earlierName: "maximumSessionsOfIdentity", name: "maximumSessionsPerIdentity"},
	{section: "limits", earlierName: "operationsAtOnce", name: "maxConcurrentOperations"},
	{section: "limits", earlierName: "requestsAtOnce", name: "maxConcurrentRequests"},
	{section: "metrics", earlierName: "agents", name: "agentInterval"},
	{section: "operations", earlierName: "absentWait", name: "agentWaitTimeout"},
	{section: "plugin", earlierName: "outlive", name: "shutdownTimeout", installedValue: "11m"},
}

// currentName returns the current name of a key in the mapping at path.
func currentName(path, name string) string {
	section := path[strings.LastIndexByte(path, '.')+1:]
	for _, a := range aliases {
		if a.section == section && strings.EqualFold(a.earlierName, name) {
			return a.name
		}
	}
	return name
}

// alias returns the key's alias, or nil if the key was never renamed.
func (k Key) alias() *alias {
	for i, a := range aliases {
		if a.section+"."+a.name == k.Path {
			return &aliases[i]
		}
	}
	return nil
}

// EarlierEnvironment returns the environment variable of the key's earlier name, or "" if the key was never renamed.
func (k Key) EarlierEnvironment() string {
	a := k.alias()
	if a == nil {
		return ""
	}
	return Key{Path: a.section + "." + a.earlierName}.Environment()
}

// findVariable returns the name and the value of the environment variable that sets the key. The name is "" if none
// does.
func (k Key) findVariable(lookupEnv func(string) (string, bool)) (name, value string, err error) {
	if current, isSet := lookupEnv(k.Environment()); isSet {
		name, value = k.Environment(), current
	}
	earlierName := k.EarlierEnvironment()
	if earlierName == "" {
		return name, value, nil
	}

	earlierValue, isEarlierSet := lookupEnv(earlierName)
	if !isEarlierSet {
		return name, value, nil
	}
	if name == "" {
		return earlierName, earlierValue, nil
	}
	isInstalledValue := earlierValue != "" && earlierValue == k.alias().installedValue
	if isInstalledValue || isSameValue(k.Path, earlierValue, value) {
		return name, value, nil
	}
	return "", "", fmt.Errorf("%s: %s", k.Path, describeConflict(name, value, earlierName, earlierValue))
}

// isSameValue reports whether two texts are the same value of the setting at path, such as 60s and 1m.
func isSameValue(path, text, otherText string) bool {
	if strings.TrimSpace(text) == strings.TrimSpace(otherText) {
		return true
	}
	k := findKey(path)
	if k == nil {
		return false
	}
	value, otherValue := k.field(&Config{}), k.field(&Config{})
	if setFromString(value, text) != nil || setFromString(otherValue, otherText) != nil {
		return false
	}
	return reflect.DeepEqual(value, otherValue)
}

// describeConflict returns the error message for a setting that has different values under its two names.
func describeConflict(name, value, otherName, otherValue string) string {
	return fmt.Sprintf("%s is %q, but %s is %q; both names are the same setting, so remove one of them",
		name, value, otherName, otherValue)
}
