package install

import "context"

// Result describes the generated files, the settings that they use and the user's next steps. It contains no secrets.
type Result struct {
	// Context is the name of the kubeconfig context that was used. It is empty in offline mode.
	Context  string    `json:"context,omitempty"`
	Settings []Setting `json:"settings"`
	// Files are the paths of the generated files, relative to the output directory.
	Files    []string `json:"files"`
	Warnings []string `json:"warnings,omitempty"`
	// Notes explain the consequences of a setting.
	Notes []string `json:"notes,omitempty"`
	Steps []Step   `json:"steps"`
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
}

// Run writes the files for an install or an upgrade to the output directory.
func Run(ctx context.Context, options Options) (*Result, error) {
	if err := options.Validate(); err != nil {
		return nil, err
	}
	result := &Result{}
	p, err := newPlan(ctx, options, result)
	if err != nil {
		return nil, err
	}
	files, err := renderFiles(p, result)
	if err != nil {
		return nil, err
	}
	err = writeFiles(files, p.OutputDir, func(staged string) error {
		if err := verifyOutput(p, staged); err != nil {
			return err
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	warnAboutStagingDirs(p.OutputDir, result)
	result.Files = files.names()
	return result, nil
}
