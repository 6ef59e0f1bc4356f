package detect

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	kubernetesjson "sigs.k8s.io/json"
	kubernetesyaml "sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/base/podfields"
	"github.com/fairlead/fairlead/bridge/internal/install/extras"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/textfile"
)

// The files of an output that a repeat reads.
const (
	RecordFile       = "fairlead-install.yml"
	OutputExtrasFile = "bridge-extras.yml"
	OutputConfigFile = "fairlead/files/" + BridgeConfigFile
	OutputKeyFile    = outputSecretsDir + KeySecretName + "/" + KeySecretDataKey

	outputSecretsDir = "fairlead/secrets/"
)

const recordHeader = `# The choices of "fairlead install". This file has no secrets, so commit it with the output.
# A run with this directory as --output-dir repeats them, unless a flag overrides one.
`

// Record holds what a run took from its flags and from the cluster. With the base and the output's own files, it is
// enough to write the same output again. It never holds a secret, and later releases must be able to read it.
type Record struct {
	Registry        string           `json:"registry"`
	Method          spinnaker.Method `json:"method"`
	Namespace       string           `json:"namespace"`
	ImagePullSecret string           `json:"imagePullSecret,omitempty"`
	OmitsDeckPlugin bool             `json:"omitDeckPlugin,omitempty"`
	LacksGate       bool             `json:"withoutGate,omitempty"`
	// BridgeEnv holds those of recordedVariables that the output sets.
	BridgeEnv     map[string]string `json:"bridgeEnv,omitempty"`
	Agents        agentsRecord      `json:"agents,omitzero"`
	Clouddriver   clouddriverRecord `json:"clouddriver,omitzero"`
	Database      databaseRecord    `json:"database"`
	EncryptionKey keyRecord         `json:"encryptionKey,omitzero"`
	Istio         IstioSettings     `json:"istio,omitzero"`
	// Files holds the checksums of the generated files, by their slash-separated paths.
	Files map[string]string `json:"files"`
}

type agentsRecord struct {
	// Address is empty if it is the Service's name, or if it comes from the bridge configuration.
	Address            string             `json:"address,omitempty"`
	TLSNames           []string           `json:"tlsNames,omitempty"`
	BesideArmory       bool               `json:"besideArmory,omitempty"`
	Service            corev1.ServiceSpec `json:"service,omitzero"`
	ServiceLabels      map[string]string  `json:"serviceLabels,omitempty"`
	ServiceAnnotations map[string]string  `json:"serviceAnnotations,omitempty"`
}

type clouddriverRecord struct {
	PluginsRootPath     string `json:"pluginsRootPath,omitempty"`
	SetsPluginsRootPath bool   `json:"setPluginsRootPath,omitempty"`
	// OpenShift is nil if no run has detected it.
	OpenShift        *bool    `json:"openShift,omitempty"`
	RunAsUser        *int64   `json:"runAsUser,omitempty"`
	RunAsGroup       *int64   `json:"runAsGroup,omitempty"`
	FSGroup          *int64   `json:"fsGroup,omitempty"`
	NeedsFSGroup     bool     `json:"setFSGroup,omitempty"`
	HasOfficialImage *bool    `json:"officialImage,omitempty"`
	SpreadsPods      bool     `json:"spreadPods,omitempty"`
	PullSecrets      []string `json:"imagePullSecrets,omitempty"`
}

type databaseRecord struct {
	DSN string `json:"dsn"`
	// Password and CA have the form SECRET/KEY.
	Password                  string `json:"passwordSecret,omitempty"`
	CA                        string `json:"caSecret,omitempty"`
	IsPasswordFromClouddriver bool   `json:"passwordFromClouddriver,omitempty"`
}

type keyRecord struct {
	// SecretType is empty if the output omits the key's Secret.
	SecretType       string `json:"secretType,omitempty"`
	AnnotatesService bool   `json:"existing,omitempty"`
}

func recordedVariables() []string {
	return []string{CacheModeEnvVar, FiatURLEnvVar, HealthFailAfterEnvVar}
}

// Record returns the plan's choices, without the list of files.
func (p Plan) Record() Record {
	method := p.InstallMethod
	if p.Standalone {
		method = spinnaker.Standalone
	}
	env := map[string]string{CacheModeEnvVar: p.Cache.Variable, FiatURLEnvVar: p.Bridge.FiatURL,
		HealthFailAfterEnvVar: p.Bridge.HealthFailAfter}
	maps.DeleteFunc(env, func(_, value string) bool { return value == "" })

	agents, security := p.AgentAccess, p.Security
	return Record{
		Registry: p.Registry, Method: method, Namespace: p.Namespace, ImagePullSecret: p.Bridge.PullSecret,
		OmitsDeckPlugin: !p.DeckPlugin, LacksGate: p.LacksGate, BridgeEnv: env, Istio: p.Istio,
		Agents: agentsRecord{Address: agents.chosenAddress, TLSNames: agents.TLSNames,
			BesideArmory: agents.CoexistsWithArmory, Service: agents.ServiceSpec, ServiceLabels: agents.Labels,
			ServiceAnnotations: agents.Annotations},
		Clouddriver: clouddriverRecord{PluginsRootPath: p.Clouddriver.CustomPluginsPath,
			SetsPluginsRootPath: p.Clouddriver.SetsPluginsPath, OpenShift: security.knownOpenShift,
			RunAsUser: security.RunAsUser, RunAsGroup: security.RunAsGroup, FSGroup: security.FSGroup,
			NeedsFSGroup: security.NeedsFSGroup, HasOfficialImage: security.hasOfficialImage,
			SpreadsPods: p.SpreadsPods, PullSecrets: p.Bridge.InheritedPullSecrets},
		Database: databaseRecord{DSN: p.Database.DSN, Password: formatSecretKey(p.Database.PasswordRef),
			CA:                        formatSecretKey(p.Database.CACertRef),
			IsPasswordFromClouddriver: p.Database.isPasswordFromClouddriver},
		EncryptionKey: keyRecord{p.EncryptionKey.SecretType, p.EncryptionKey.NeedsExistingKeyAnnotation},
	}
}

func formatSecretKey(ref *spinnaker.SecretKeyRef) string {
	if ref == nil {
		return ""
	}
	return ref.Secret + "/" + ref.Key
}

// Encode returns the content of RecordFile.
func (r Record) Encode() ([]byte, error) {
	content, err := kubernetesyaml.Marshal(r)
	return append([]byte(recordHeader), content...), err
}

// loadRecord returns the record of an earlier output, or nil if the directory has none.
func loadRecord(outputDir string) (*Record, error) {
	file := filepath.Join(outputDir, RecordFile)
	content, err := textfile.ReadBytes(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	record := &Record{}
	if err == nil {
		err = record.decode(file, content)
	}
	if err != nil {
		return nil, report.InvalidOptionf("--output-dir: %v; correct or restore the file, or specify a new directory", err)
	}
	return record, nil
}

func (r *Record) decode(file string, content []byte) error {
	documents, err := yamledit.ParseUserFile(file, content)
	if err != nil {
		return err
	}
	if len(documents) != 1 {
		return fmt.Errorf("%s must have exactly one YAML document", file)
	}
	if content, err = yamledit.Encode(documents, false); err != nil {
		return err
	}
	if content, err = safeyaml.ToJSONStrict(content); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	unknown, err := kubernetesjson.UnmarshalStrict(content, r)
	if err := cmp.Or(podfields.ExplainType(err), cmp.Or(unknown...), r.validate()); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return nil
}

func (a agentsRecord) validate() error {
	types := []corev1.ServiceType{corev1.ServiceTypeLoadBalancer, corev1.ServiceTypeNodePort}
	isSet := !reflect.ValueOf(a.Service).IsZero()
	if isSet && !slices.Contains(types, a.Service.Type) {
		return fmt.Errorf("agents.service.type must be LoadBalancer or NodePort, not %q", a.Service.Type)
	}
	for _, name := range a.TLSNames {
		if !isHost(strings.ToLower(strings.TrimPrefix(name, "*."))) {
			return fmt.Errorf("agents.tlsNames: %q is not a DNS name or an IP address", name)
		}
	}
	return nil
}

func (r *Record) validate() error {
	required := map[string]bool{"registry": r.Registry != "", "method": r.Method != "", "namespace": r.Namespace != "",
		"database.dsn": r.Database.DSN != "", "files": len(r.Files) > 0}
	for _, field := range slices.Sorted(maps.Keys(required)) {
		if !required[field] {
			return fmt.Errorf("%s is missing", field)
		}
	}
	for name := range r.Files {
		if !filepath.IsLocal(name) {
			return fmt.Errorf("files: %q is outside the directory", name)
		}
	}
	for name, value := range r.BridgeEnv {
		isGenerated := extras.IsGeneratedVariable(corev1.EnvVar{Name: name, Value: value})
		if !isGenerated && !slices.Contains(recordedVariables(), name) {
			return fmt.Errorf("bridgeEnv: unknown variable %s (other variables belong in %s)", name, OutputExtrasFile)
		}
	}
	if kind := r.EncryptionKey.SecretType; kind != "" && !strings.HasPrefix(kind, keySecretTypePrefix) {
		return fmt.Errorf("encryptionKey.secretType must start with %s", keySecretTypePrefix)
	}
	if err := r.Agents.validate(); err != nil {
		return err
	}

	flags := Options{Registry: r.Registry, Method: r.Method, ImagePullSecret: r.ImagePullSecret,
		AgentAddress: r.Agents.Address, LoadBalancerSourceRanges: r.Agents.Service.LoadBalancerSourceRanges,
		DatabaseDSN: r.Database.DSN, DatabasePasswordSecret: r.Database.Password, DatabaseCASecret: r.Database.CA,
		PluginsRootPath: r.Clouddriver.PluginsRootPath, FiatURL: r.BridgeEnv[FiatURLEnvVar],
		HealthFailAfter: r.BridgeEnv[HealthFailAfterEnvVar], CacheMode: r.BridgeEnv[CacheModeEnvVar]}
	flags.ClusterSelection.Namespace = r.Namespace
	return flags.validateValues()
}
