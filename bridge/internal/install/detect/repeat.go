package detect

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/textfile"
)

// applyRecord makes the record of an earlier output the default for the flags. A flag takes precedence over the record,
// and the record over the cluster.
func (s *sources) applyRecord() (err error) {
	if s.Recorded, err = loadRecord(s.OutputDir); s.Recorded == nil {
		return err
	}
	if s.BasePath == "" {
		return report.InvalidOptionf("--output-dir: %s has an earlier output; pass --base to update it, or specify a new or empty directory",
			s.OutputDir)
	}

	r := s.Recorded
	setDefault(s, "--registry", &s.Registry, r.Registry)
	setDefault(s, "--method", &s.Method, r.Method)
	setDefault(s, "--image-pull-secret", &s.ImagePullSecret, r.ImagePullSecret)
	setDefault(s, "--agent-address", &s.AgentAddress, r.Agents.Address)
	setDefault(s, "--database-dsn", &s.DatabaseDSN, r.Database.DSN)
	setDefault(s, "--plugins-root-path", &s.PluginsRootPath, r.Clouddriver.PluginsRootPath)
	setDefault(s, "--openshift", &s.OpenShift, r.Clouddriver.OpenShift)
	setDefault(s, "--beside-armory", &s.CoexistWithArmory, &r.Agents.BesideArmory)
	setDefault(s, "--deck-plugin", &s.DeckPlugin, new(!r.OmitsDeckPlugin))
	if s.Base.Namespace == "" {
		setDefault(s, "--namespace", &s.ClusterSelection.Namespace, r.Namespace)
	}
	if !s.isKeyInBase() {
		setDefault(s, "--existing-key", &s.UseExistingKey, r.EncryptionKey.SecretType == "")
	}

	hasExtras := r.Files[OutputExtrasFile] != "" || spinnaker.IsFile(s.outputFile(OutputExtrasFile))
	if s.BridgeExtrasFile != "" || !hasExtras {
		return nil
	}
	setDefault(s, "--bridge-extras", &s.BridgeExtrasFile, s.outputFile(OutputExtrasFile))
	return s.requireOutputFile(OutputExtrasFile, "--bridge-extras")
}

// setDefault sets a flag that the user has omitted.
func setDefault[T comparable](s *sources, flag string, option *T, recorded T) {
	var unset T
	if *option == unset && recorded != unset {
		*option = recorded
		s.recordedFlags = append(s.recordedFlags, flag)
	}
}

// reportRecordedFlags names the record as the source of the flags that came from it.
func (s *sources) reportRecordedFlags() {
	for i, setting := range s.Settings {
		if slices.Contains(s.recordedFlags, setting.Source) {
			s.Settings[i].Source = RecordFile
		}
	}
}

// offlineRecord returns the record if it must substitute for the cluster, and otherwise an empty record.
func (s *sources) offlineRecord() *Record {
	if s.Recorded == nil || s.cluster != nil {
		return &Record{}
	}
	return s.Recorded
}

// keptVariable is like installedVariable, but prefers the record.
func (s *sources) keptVariable(name string) (value, source string, found bool) {
	if s.Recorded != nil {
		return s.Recorded.BridgeEnv[name], RecordFile, true
	}
	return s.installedVariable(name)
}

func (s *sources) outputFile(name string) string { return filepath.Join(s.OutputDir, name) }

// requireOutputFile returns an error if a file of the earlier output is missing. flags can replace the file.
func (s *sources) requireOutputFile(name, flags string) error {
	if spinnaker.IsFile(s.outputFile(name)) {
		return nil
	}
	return report.InvalidOptionf("cannot repeat the earlier run, because %s is missing; restore the file, or pass %s",
		s.outputFile(name), flags)
}

func (s *sources) readOutputFile(name, flags string) ([]byte, error) {
	if err := s.requireOutputFile(name, flags); err != nil {
		return nil, err
	}
	return textfile.ReadBytes(s.outputFile(name))
}

func (r *databaseResolver) applyRecordedCA() error {
	if r.Recorded == nil {
		return nil
	}
	return r.applyRecordedSecret("--database-ca", r.Recorded.Database.CA, &r.DatabaseCAFile, &r.DatabaseCASecret)
}

// applyRecordedPassword keeps the password that the user chose, unless the database user has changed.
func (r *databaseResolver) applyRecordedPassword() error {
	if r.Recorded == nil {
		return nil
	}
	recorded := r.Recorded.Database
	if recorded.IsPasswordFromClouddriver || DSNUser(recorded.DSN) != DSNUser(r.database.DSN) {
		return nil
	}
	return r.applyRecordedSecret("--database-password", recorded.Password, &r.DatabasePasswordFile,
		&r.DatabasePasswordSecret)
}

// applyRecordedSecret sets the flag PREFIX-file if the earlier output has a copy of a value, or else PREFIX-secret.
func (r *databaseResolver) applyRecordedSecret(prefix, reference string, file, secret *string) error {
	if reference == "" || cmp.Or(*file, *secret) != "" {
		return nil
	}
	copied := outputSecretsDir + reference
	if r.Recorded.Files[copied] == "" {
		ref, _ := parseSecretKey(reference)
		_, ref.Secret = r.Base.GeneratedName(spinnaker.ObjectRef{Kind: spinnaker.SecretKind, Name: ref.Secret})
		setDefault(r.sources, prefix+"-secret", secret, formatSecretKey(&ref))
		return nil
	}

	err := r.requireOutputFile(copied, prefix+"-file or "+prefix+"-secret")
	if err == nil {
		setDefault(r.sources, prefix+"-file", file, r.outputFile(copied))
		return nil
	}
	isInCluster := r.PreviousBridge != nil && r.PreviousBridge.isDeployed
	if isInCluster && DSNUser(r.installedDSN()) == DSNUser(r.Recorded.Database.DSN) {
		setDefault(r.sources, prefix+"-secret", secret, reference) // The run copies the value from the cluster again.
		return nil
	}
	return err
}

// keepRecordedPassword keeps the password of the previous database user, because only the cluster shows whether
// running bridges still need it.
func (r *databaseResolver) keepRecordedPassword() (err error) {
	d := r.database
	if d.PasswordRef == nil || d.GeneratedSecretData[d.PasswordRef.Key] == nil {
		return nil
	}
	for _, key := range []string{passwordSecretKey, otherPasswordSecretKey} {
		name := outputSecretsDir + DatabaseSecretName + "/" + key
		if r.offlineRecord().Files[name] == "" || d.GeneratedSecretData[key] != nil {
			continue
		}
		if d.GeneratedSecretData[key], err = r.readOutputFile(name, "a kubeconfig instead of --offline"); err != nil {
			return err
		}
	}
	return nil
}

// copyPasswordOffline is like copyPassword, for bridges that read the recorded key.
func (r *databaseResolver) copyPasswordOffline(key string, password []byte) *spinnaker.SecretKeyRef {
	switch {
	case DSNUser(r.Recorded.Database.DSN) == DSNUser(r.database.DSN):
		return r.database.addToGeneratedSecret(key, password)
	case key == passwordSecretKey:
		return r.database.addToGeneratedSecret(otherPasswordSecretKey, password)
	}
	return r.database.addToGeneratedSecret(passwordSecretKey, password)
}
