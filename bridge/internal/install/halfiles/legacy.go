package halfiles

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
)

const (
	runAsUser   = "kubernetes.securityContext.runAsUser"
	generatedID = "10111"
	// idComment is part of the comment that releases up to 0.4.0 wrote above a securityContext that they added.
	idComment = "10111 is the user in Clouddriver's images."
)

// legacyChanges returns the settings of a file that a release without a record may have added. Those releases also
// wrote comments, which show that a setting is theirs. The other settings are uncertain.
func legacyChanges(hal *spinnaker.HalyardConfig, file string) (certain, uncertain []Change) {
	content := hal.Files[file]
	has := func(comment string) bool { return bytes.Contains(content, []byte(comment)) }
	documents, _ := yamledit.ParseUserFile(file, content) // The code that edits the file reports the error.
	settings := Settings(documents...)
	hasOther := func(part string) bool { return hasUserKey(documents, part) }
	hasPlugin := slices.ContainsFunc(settings, func(s Setting) bool { return isFairleadSetting(s.Name) })
	for _, s := range settings {
		var isCertain bool
		switch value := s.Node.Value; {
		case file == spinnaker.GateProfilePath || file == spinnaker.GateSettingsPath:
			continue
		case (s.HasName(runAsUser) || s.HasName("kubernetes.securityContext.fsGroup")) && value == generatedID:
			isCertain = has(idComment)
		case strings.HasPrefix(s.Name, "server.max-http-") && value == "256KB":
			isCertain = has("# Spinnaker 2025.4 and later.")
		case s.HasName("spinnaker.extensibility.plugins-root-path") && value == "/opt/clouddriver/plugins":
			isCertain = has("# Halyard sets the same path") && !hasOther("extensibility.plugins.")
		case s.HasName("kubernetes.enabled") && hasPlugin:
			// Without accounts, or with Halyard's own setting, this one has no effect.
			isCertain = !hasOther("kubernetes.") &&
				(hal.EnablesKubernetes() || !hasOther("account.storage") && !hasOther("cloud.config"))
		case !s.HasName("kubernetes.imagePullSecrets"):
			continue
		}
		if change := (Change{File: file, Setting: s.Name, Value: s.Node.Value}); isCertain {
			certain = append(certain, change)
		} else {
			uncertain = append(uncertain, change)
		}
	}
	return certain, uncertain
}

// hasUserKey reports whether part occurs in the name of a scalar or a list that Fairlead does not set.
func hasUserKey(documents []*yaml.Node, part string) bool {
	return slices.ContainsFunc(documents, func(document *yaml.Node) bool {
		return yamledit.Prune(yamledit.Root(yamledit.Clone(document)), "", func(name string, n *yaml.Node) bool {
			return n.Kind != yaml.MappingNode && strings.Contains(name, part) && !isFairleadSetting(name) &&
				name != "kubernetes.enabled"
		})
	})
}

func inferRecord(hal *spinnaker.HalyardConfig) (r Record) {
	for _, file := range spinnaker.EditedHalyardFiles() {
		certain, _ := legacyChanges(hal, file)
		r.Changes = append(r.Changes, certain...)
	}
	return r
}

// WarnAboutUncertainSettings names the settings that are kept although a release without a record may have added them.
func WarnAboutUncertainSettings(hal *spinnaker.HalyardConfig, result *report.Report) {
	if _, found := hal.Files[spinnaker.HalyardRecordFile]; found || !hal.HasPlugin() {
		return
	}
	for _, file := range spinnaker.EditedHalyardFiles() {
		_, uncertain := legacyChanges(hal, file)
		for _, c := range uncertain {
			result.Warn("Kept %s: %s in %s, which either you or an earlier Fairlead release added. Remove it if you do "+
				"not need it.", c.Setting, c.Value, file)
		}
	}
}

// RemovePodUser removes the runAsUser that releases up to 0.4.0 set for the whole pod, and reports whether it did.
func (r *Record) RemovePodUser(file string, document *yaml.Node) bool {
	for _, s := range Settings(document) {
		if s.HasName(runAsUser) && r.index(file, s) >= 0 {
			yamledit.Prune(yamledit.Root(document), "", func(_ string, n *yaml.Node) bool { return n == s.Node })
			yamledit.Walk(document, func(n *yaml.Node) {
				n.HeadComment = userCommentPattern.ReplaceAllString(n.HeadComment, "")
			})
			return true
		}
	}
	return false
}

var userCommentPattern = regexp.MustCompile(`# Run Clouddriver and the bridge as the same user.*\n`)
