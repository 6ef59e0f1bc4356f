// Package report defines what "fairlead install" reports to the user: settings, warnings, next steps and errors. None
// of them may contain a password or a key.
package report

import "fmt"

// Report describes the generated files, the settings that they use and the user's next steps. It contains no secrets.
type Report struct {
	// Context is the name of the kubeconfig context that was used. It is empty in offline mode.
	Context  string    `json:"context,omitempty"`
	Settings []Setting `json:"settings"`
	// Files are the paths of the generated files, relative to the output directory.
	Files    []string `json:"files"`
	Warnings []string `json:"warnings,omitempty"`
	// Notes explain the consequences of a setting.
	Notes []string `json:"notes,omitempty"`
	Steps []Step   `json:"steps"`
	// NeedsReview is true if the output must not be applied automatically.
	NeedsReview bool `json:"needsReview,omitempty"`
}

// Setting is a value that was used to generate the files. Source names the flag or resource that supplied the value.
// IsDefault is true if the value is a default.
type Setting struct {
	Name      string `json:"name"`
	Value     string `json:"value"`
	Source    string `json:"source"`
	IsDefault bool   `json:"assumed,omitempty"`
}

// Step is an action that the user must take to finish the installation.
type Step struct {
	Description string   `json:"description"`
	Commands    []string `json:"commands,omitempty"`
	// IsAutomatic is true if --apply performs the step.
	IsAutomatic bool `json:"-"`
}

// RecordSetting records a setting and where its value came from.
func (r *Report) RecordSetting(setting, value, source string) {
	r.Settings = append(r.Settings, Setting{Name: setting, Value: value, Source: source})
}

// RecordDefault records a default and the flag that overrides it.
func (r *Report) RecordDefault(setting, value, flag string) {
	r.Settings = append(r.Settings,
		Setting{Name: setting, Value: value, Source: "assumed; override with " + flag, IsDefault: true})
}

// AddStep adds an action that the user must take after the earlier ones.
func (r *Report) AddStep(description string, commands ...string) {
	r.Steps = append(r.Steps, Step{Description: description, Commands: commands})
}

// Warn adds a warning.
func (r *Report) Warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// RequireReview adds a warning that stops --apply.
func (r *Report) RequireReview(format string, args ...any) {
	r.Warn(format, args...)
	r.NeedsReview = true
}

// AddPrerequisite adds a step that must precede applying the output, and that therefore stops --apply.
func (r *Report) AddPrerequisite(description string, commands ...string) {
	r.AddStep(description, commands...)
	r.NeedsReview = true
}
