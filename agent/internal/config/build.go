package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
	"k8s.io/utils/ptr"

	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/netproxy"
	"github.com/fairlead/fairlead/internal/yamltree"
	"github.com/fairlead/fairlead/proto/certfile"
	"github.com/fairlead/fairlead/proto/proof"
)

// configDocument is the YAML form of the supported keys, except for accounts. Pointer fields distinguish an unset key
// from false or 0.
type configDocument struct {
	Clouddriver struct {
		Grpc     string
		Insecure bool
		NoProxy  bool        `yaml:"noProxy"`
		TLS      tlsDocument `yaml:"tls"`
		Auth     authDocument
		Backoff  struct {
			BaseDelay  *int64 `yaml:"baseDelay"`
			MaxDelay   *int64 `yaml:"maxDelay"`
			Multiplier *float64
			Jitter     *float64
		}
		DynamicAccountsEnabled *bool `yaml:"dynamicAccountsEnabled"`
	}
	Kubernetes struct {
		NoProxy            bool                    `yaml:"noProxy"`
		ReconnectTimeoutMs *int64                  `yaml:"reconnectTimeoutMs"`
		WatchCheckSeconds  *int64                  `yaml:"watchCheckSeconds"`
		CacheFields        *string                 `yaml:"cacheFields"`
		ServerSideApply    serverSideApplyDocument `yaml:"serverSideApply"`
		ExecPlugins        []string                `yaml:"execPlugins"`
		Impersonate        Impersonation

		DynamicAccountsOnly bool `yaml:"dynamicAccountsOnly"`
	}
	Secrets secretsDocument
	Server  struct {
		Host string
		Port *int
		SSL  sslDocument
	}
	Prometheus struct {
		Enabled       bool
		Port          *int
		ReplacedNames bool `yaml:"replacedNames"`
	}
	Pprof struct {
		Enabled bool
		Port    *int
	}
	Logging        loggingDocument
	TimeoutSeconds int64  `yaml:"timeoutSeconds"`
	ZoneID         string `yaml:"zoneId"`

	DynamicAccountsEnabled *bool `yaml:"dynamicAccountsEnabled"`
}

// builder converts validated trees to a Config and collects errors.
type builder struct {
	config *Config
	// options are the options that were passed to Load.
	options Options
	errs    []error
	// missingIdentityErr is set if the agent has no credentials for the bridge. It is kept out of errs, so that Inspect
	// can still return the configuration.
	missingIdentityErr error
	// accountNames lists the names of all accounts, including the accounts whose configuration is invalid.
	accountNames []string
	// nonEmptyIgnoredKeys records, by key path, whether an ignored key has a nonzero value.
	nonEmptyIgnoredKeys map[string]bool
	// accountSourceFiles maps an account's YAML node to the file that defines it.
	accountSourceFiles map[*yaml.Node]string
	accountProblems    map[*yaml.Node][]error
}

// build converts the parsed files in trees to a Config. If the agent has no credentials for the bridge, build returns
// that error in missing instead of buildErr. Users can then check a configuration before the agent has credentials.
func build(trees []*configTree, opts Options) (c *Config, missing, buildErr error) {
	b := &builder{
		config:              defaultConfig(),
		options:             opts,
		nonEmptyIgnoredKeys: map[string]bool{},
		accountSourceFiles:  map[*yaml.Node]string{},
		accountProblems:     map[*yaml.Node][]error{},
	}
	var root *yaml.Node
	for _, t := range trees {
		b.errs = append(b.errs, t.problems...)
		root = mergeNodes(root, t.root)
	}
	accounts := accountNodes(root)
	b.config.AccountsGiven = yamltree.Lookup(root, "kubernetes", "accounts") != nil
	for _, t := range trees {
		for _, n := range accountNodes(t.root) {
			b.accountSourceFiles[n] = t.file
		}
		maps.Copy(b.accountProblems, t.accountProblems)
	}
	var d configDocument
	if root != nil {
		if err := root.Decode(&d); err != nil {
			b.errs = append(b.errs, err)
		}
	}
	accounts = b.applyAccountSources(&d, accounts)
	b.accountNames = validAccountNames(accounts)
	b.addIgnoredKeyNotes(trees, accounts)
	b.buildSecrets(&d.Secrets)
	b.buildClouddriver(&d)
	b.buildOtherSections(&d)
	b.config.Zone = b.resolveZone(d.ZoneID, trees)
	b.buildAccounts(accounts)
	b.buildMigrationChanges(&d)
	b.buildSettingsToAdd()
	if len(b.errs) > 0 {
		return nil, b.missingIdentityErr, errors.Join(b.errs...)
	}
	return b.config, b.missingIdentityErr, nil
}

// applyAccountSources processes the keys that limit the agent to configured or to dynamic accounts. It returns the
// configured accounts to serve.
func (b *builder) applyAccountSources(d *configDocument, accounts []*yaml.Node) []*yaml.Node {
	b.config.OwnAccountsOnly = isFalse(d.DynamicAccountsEnabled) || isFalse(d.Clouddriver.DynamicAccountsEnabled)
	if !d.Kubernetes.DynamicAccountsOnly {
		return accounts
	}
	if b.config.OwnAccountsOnly {
		b.addErrorf("kubernetes.dynamicAccountsOnly: true and dynamicAccountsEnabled: false leave no account to serve; " +
			"remove one of the settings")
	}
	if len(accounts) > 0 {
		b.addWarning(accountsPath, "ignored because kubernetes.dynamicAccountsOnly is true")
	}
	b.config.IgnoredAccounts = validAccountNames(accounts)
	return nil
}

func validAccountNames(accounts []*yaml.Node) (names []string) {
	for _, n := range accounts {
		if name := yamltree.Lookup(n, "name"); name != nil && accountname.Validate(name.Value.Value) == nil {
			names = append(names, name.Value.Value)
		}
	}
	return names
}

// isFalse reports whether a key is present and false.
func isFalse(value *bool) bool { return value != nil && !*value }

// accountNodes returns the nodes under kubernetes.accounts in a validated tree.
func accountNodes(root *yaml.Node) []*yaml.Node {
	if accounts := yamltree.Lookup(root, strings.Split(accountsPath, ".")...); accounts != nil {
		return accounts.Value.Content
	}
	return nil
}

func (b *builder) addErrorf(format string, arguments ...any) {
	b.errs = append(b.errs, fmt.Errorf(format, arguments...))
}

func (b *builder) addWarning(key, text string) {
	b.config.Notes = append(b.config.Notes, Note{Key: key, Text: text, Warning: true})
}

func (b *builder) getenv(name string) string { return b.options.Getenv(name) }

// addIgnoredKeyNotes adds one note for each ignored key, regardless of how many accounts set it.
func (b *builder) addIgnoredKeyNotes(trees []*configTree, activeAccounts []*yaml.Node) {
	noteIndex := map[string]int{}
	for _, t := range trees {
		for _, seen := range t.ignoredKeys {
			if seen.accountNode != nil && !slices.Contains(activeAccounts, seen.accountNode) {
				continue // Skip the key, because the local override file replaced the account that contains it.
			}
			b.nonEmptyIgnoredKeys[seen.path] = b.nonEmptyIgnoredKeys[seen.path] || !seen.isEmpty
			i, exists := noteIndex[seen.path]
			if !exists {
				i = len(b.config.Notes)
				noteIndex[seen.path] = i
				b.config.Notes = append(b.config.Notes, Note{Key: seen.path, Text: seen.reason,
					Warning: seen.isWarning})
			}
			if seen.accountNode == nil {
				continue
			}
			n := &b.config.Notes[i]
			name := "?"
			if v := yamltree.Lookup(seen.accountNode, "name"); v != nil {
				name = v.Value.Value
			}
			switch maxListed := 5; {
			case len(n.Accounts) < maxListed:
				n.Accounts = append(n.Accounts, name)
			case len(n.Accounts) == maxListed:
				n.Accounts = append(n.Accounts, "…")
			}
		}
	}
}

var pinPattern = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

func (b *builder) buildClouddriver(d *configDocument) {
	in, out := &d.Clouddriver, &b.config.Clouddriver
	out.Address = cmp.Or(in.Grpc, out.Address)
	if host, port, err := net.SplitHostPort(out.Address); err != nil || host == "" || !isValidPort(port) {
		b.addErrorf("clouddriver.grpc: invalid value %q: must be host:port without a scheme, such as spin-clouddriver-grpc:9091", out.Address)
	}
	b.applyTokenOverride(&in.TLS)
	plaintext := in.Insecure && wantsPlaintext(in.Auth.Plaintext, &in.TLS)
	if !plaintext && strings.TrimSpace(in.TLS.Pin) == "" {
		in.TLS.Pin = b.defaultPin()
	}
	pins := proof.Pins(in.TLS.Pin)
	out.TLS = TLS{
		Pin: strings.Join(pins, ","), CACertFile: certfile.Path(in.TLS.CacertFile),
		ServerName: in.TLS.ServerName, Proxied: in.TLS.Proxied,
	}
	if len(pins) == 0 && strings.TrimSpace(in.TLS.Pin) != "" {
		// The value contains only commas. Let the validation below reject it, because without a pin the agent would
		// trust other CAs.
		pins = []string{in.TLS.Pin}
	}
	for _, pin := range pins {
		if !pinPattern.MatchString(pin) {
			b.addErrorf("clouddriver.tls.pin: invalid value %q: must be sha256: followed by 64 hexadecimal digits; use the CA pin from `fairlead status`", pin)
		}
	}
	if out.TLS.Pin == "" && out.TLS.Proxied {
		b.addErrorf("clouddriver.tls.proxied requires clouddriver.tls.pin to verify the bridge behind the proxy; use the CA pin from `fairlead status`")
	}
	if out.TLS.Pin != "" && out.TLS.CACertFile != "" && !out.TLS.Proxied {
		b.addWarning("clouddriver.tls.cacertFile", "ignored because clouddriver.tls.pin takes precedence")
	}
	out.Insecure, out.NoProxy = plaintext, in.NoProxy
	if _, err := netproxy.FromEnvironment(b.getenv).ForAddress(out.Address); err != nil && !out.NoProxy {
		b.addErrorf("%v", err)
	}
	switch {
	case plaintext && (out.TLS.CACertFile != "" || out.TLS.Proxied):
		b.addErrorf("clouddriver.insecure: true disables TLS and conflicts with clouddriver.tls; remove one of the settings")
	case plaintext:
		b.addWarning("clouddriver.insecure",
			"TLS is disabled, so all traffic between the agent and the bridge, including tokens, is sent in plaintext")
	case in.Insecure:
		b.addWarning("clouddriver.insecure", "ignored: the agent uses TLS and verifies the bridge with "+out.TLS.describeTrust()+
			". If a service mesh encrypts the traffic, set clouddriver.auth.plaintext: true to disable TLS")
	}
	b.buildIdentity(&in.Auth, &in.TLS)
	b.buildBackoff(d)
}

func (b *builder) buildBackoff(d *configDocument) {
	in, out := &d.Clouddriver.Backoff, &b.config.Clouddriver.Backoff
	if in.BaseDelay != nil {
		out.Base = time.Duration(*in.BaseDelay)
	}
	if in.MaxDelay != nil {
		out.Max = time.Duration(*in.MaxDelay)
	}
	out.Multiplier = ptr.Deref(in.Multiplier, out.Multiplier)
	if in.Jitter != nil {
		out.Jitter = *in.Jitter
	}
	switch {
	case out.Base < time.Millisecond:
		b.addErrorf("clouddriver.backoff.baseDelay: invalid value %d: must be at least 1000000 nanoseconds (1 ms)", out.Base)
	case out.Max < out.Base:
		b.addErrorf("clouddriver.backoff.maxDelay: invalid value %d: must be at least baseDelay (%d nanoseconds)", out.Max, out.Base)
	case out.Multiplier < 1:
		b.addErrorf("clouddriver.backoff.multiplier: invalid value %v: must be at least 1", out.Multiplier)
	case out.Jitter < 0 || out.Jitter > 1:
		b.addErrorf("clouddriver.backoff.jitter: invalid value %v: must be between 0 and 1", out.Jitter)
	}
}

func (b *builder) buildOtherSections(d *configDocument) {
	c := b.config
	c.Kubernetes.NoProxy = d.Kubernetes.NoProxy
	if ms := d.Kubernetes.ReconnectTimeoutMs; ms != nil {
		c.Kubernetes.Reconnect = time.Duration(*ms) * time.Millisecond
		if *ms < 0 {
			b.addErrorf("kubernetes.reconnectTimeoutMs: invalid value %d: must not be negative", *ms)
		}
	}
	b.setWatchCheckInterval(d.Kubernetes.WatchCheckSeconds)
	b.setCacheFields(d.Kubernetes.CacheFields)
	b.buildServerSideApply(d.Kubernetes.ServerSideApply)
	c.Kubernetes.ExecPlugins = d.Kubernetes.ExecPlugins
	c.Kubernetes.Impersonate = d.Kubernetes.Impersonate
	c.Server.Host = d.Server.Host
	if strings.Contains(c.Server.Host, ":") && net.ParseIP(c.Server.Host) == nil {
		b.addErrorf("server.host: invalid value %q: must be a host without a port; set the port in server.port", c.Server.Host)
	}
	b.setPort("server.port", d.Server.Port, &c.Server.Port)
	c.Server.TLS = b.buildServerTLS(&d.Server.SSL)
	c.Prometheus.Enabled, c.Pprof.Enabled = d.Prometheus.Enabled, d.Pprof.Enabled
	c.Prometheus.ReplacedNames = d.Prometheus.ReplacedNames
	b.setPort("prometheus.port", d.Prometheus.Port, &c.Prometheus.Port)
	b.setPort("pprof.port", d.Pprof.Port, &c.Pprof.Port)
	if d.TimeoutSeconds < 0 || d.TimeoutSeconds > math.MaxInt32 {
		b.addErrorf("timeoutSeconds: invalid value %d: must not be negative (0 disables the timeout)", d.TimeoutSeconds)
	}
	c.Timeout = time.Duration(d.TimeoutSeconds) * time.Second
	b.buildLogging(&d.Logging)
	if b.getenv("ARMORY_HUB") != "" {
		c.Notes = append(c.Notes, Note{Key: "ARMORY_HUB", Text: "obsolete: Armory Cloud has been discontinued"})
	}
}

// maxWatchCheckSeconds is the longest interval between watch checks, which is one day.
const maxWatchCheckSeconds = 24 * 60 * 60

func (b *builder) setWatchCheckInterval(seconds *int64) {
	switch {
	case seconds == nil:
	case *seconds < 0 || *seconds > maxWatchCheckSeconds:
		b.addErrorf("kubernetes.watchCheckSeconds: invalid value %d: must be between 0 and %d (0 disables the check)",
			*seconds, maxWatchCheckSeconds)
	default:
		b.config.Kubernetes.WatchCheckInterval = time.Duration(*seconds) * time.Second
	}
}

// setPort validates and sets a port. It allows port 0, which tests use to let the system choose a port.
func (b *builder) setPort(name string, in *int, out *int) {
	if in == nil {
		return
	}
	if *in < 0 || *in > 65535 {
		b.addErrorf("%s: invalid value %d: must be between 1 and 65535", name, *in)
	}
	*out = *in
}

func isValidPort(port string) bool {
	n, err := strconv.Atoi(port)
	return err == nil && n > 0 && n < 65536
}
