package install

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRun_DetectsHalyardInAnotherNamespace(t *testing.T) {
	out := run(t, detect.Options{Cluster: fakeCluster{
		objects: halyardService(t, "delivery", "clouddriver", sqlProfile+"  table-namespace: blue\n")}.start(t)})
	out.expect("Namespace", "delivery", "Deployment spin-clouddriver")
	out.expect("Method", "halyard", "Deployment spin-clouddriver")
	out.expect("Database", "cd_migrate@tcp(db.internal:3307)/cd", "clouddriver-local.yml in Secret spin-clouddriver-files-1")
	out.expect("Fiat", "http://spin-fiat.delivery:7003", "spinnaker.yml")
	expectEqual(t, "password", out.read("fairlead/secrets/fairlead-database/password"), "password-from-profile")
	expectContains(t, out.read(render.HalyardFragmentFile), `FAIRLEAD_CACHE_TABLE_NAMESPACE: "blue"`,
		`FAIRLEAD_AGENTS_ADVERTISE: "spin-clouddriver-grpc.delivery.svc:9091"`, `FAIRLEAD_AGENTS_REGISTRY: "`+testRegistry)
	expectContains(t, out.read(render.UninstallFile), "namespace: delivery", "db.internal:3307", "blue")
	expectContains(t, out.read("optional/monitoring/podmonitor.yml"), "namespace: delivery")
	for _, object := range out.build() {
		expectEqual(t, "namespace of "+object.GetName(), object.GetNamespace(), "delivery")
	}
	if i := slices.IndexFunc(out.Settings, func(s report.Setting) bool { return s.IsDefault }); i >= 0 {
		t.Errorf("assumed %+v despite cluster access", out.Settings[i])
	}
}

func TestRun_DetectsPostgresWithTheUserThatOwnsTheCache(t *testing.T) {
	profile := strings.NewReplacer("jdbc:mysql://replica/cd", "jdbc:postgresql://pg/cd?currentSchema=spin&ssl=true",
		"jdbc:mysql", "jdbc:postgresql").Replace(sqlProfile)
	objects := halyardService(t, "delivery", "clouddriver", profile)
	out := run(t, detect.Options{Cluster: fakeCluster{objects: objects}.start(t)})
	const want = "postgres://cd_service@pg:5432/cd?search_path=spin&sslmode=verify-full"
	out.expect("Database", want, "sql.connectionPools.default")
	expectEqual(t, "password", out.read("fairlead/secrets/fairlead-database/password"), "password-from-pool")
	expectContains(t, out.read(render.HalyardFragmentFile), want)
	expectContains(t, out.read(render.UninstallFile), want)
	expectContains(t, fmt.Sprint(out.Warnings), "--database-ca-file")
}

func TestRun_DetectsSplitOperatorWithPasswordInSecret(t *testing.T) {
	objects := secretObject(t, "spinnaker", "spin-secrets", map[string]string{"db": "password-from-secret"})
	for _, service := range []string{"clouddriver-ro", "clouddriver-caching", "clouddriver-rw"} {
		profile := strings.Replace(sqlProfile, "password-from-profile", `"encrypted:k8s!n:spin-secrets!k:db"`, 1)
		one := halyardService(t, "spinnaker", service, profile+
			"---\nspring.config.activate.on-profile: ro | ro-deck\nsql.migration.jdbcUrl: jdbc:mysql://replica/cd\n")
		one[0].SetOwnerReferences([]metav1.OwnerReference{{Kind: spinnaker.SpinnakerServiceKind, Name: "spinnaker"}})
		objects = append(objects, one...)
	}
	out := run(t, detect.Options{Cluster: fakeCluster{objects: objects}.start(t)})
	out.expect("Method", "operator", "Deployment spin-clouddriver-rw")
	out.expect("Clouddriver", "clouddriver-rw, clouddriver-caching, clouddriver-ro", "")
	out.expect("Database", "cd_migrate@tcp(db.internal:3307)/cd", "")
	out.expect("Database password", "key db of Secret spin-secrets", "")
	expectContains(t, out.read("fairlead/bridge.yml"), "secretName: spin-secrets", "items: [{key: db, path: db}]")
	if strings.Contains(out.everything(), passwordMarker) {
		t.Error("the password was copied out of its Secret")
	}
}

func TestRun_ListsAssumedDefaultsOffline(t *testing.T) {
	out := run(t, detect.Options{})
	out.expect("Method", "kustomize", "assumed; override with --method")
	out.expect("Namespace", "spinnaker", "assumed")
	out.expect("Database", "clouddriver_migrate@tcp(mariadb:3306)/clouddriver", "assumed; override with --database-dsn")
	out.expect("Encryption key", "generated for a first install", "--existing-key")
	expectContains(t, fmt.Sprint(out.Steps), "create secret generic fairlead-database", "again with --base")

	// The component must work in the outer kustomization that the steps describe.
	relative, err := filepath.Rel(out.dir, overlayBase(t, ""))
	must.NoError(t, err)
	writeTree(t, out.dir, map[string]string{render.KustomizationFile: "resources: [" + relative +
		"]\ncomponents: [fairlead]\n"})
	bridgeOf(t, out.build(), "clouddriver")
}

func TestRun_WritesNoFixedIDsOnOpenShift(t *testing.T) {
	fixed := regexp.MustCompile(`(runAsUser|runAsGroup|fsGroup):.*`)
	halyardObjects := halyardService(t, "spinnaker", "clouddriver", sqlProfile)
	operatorObjects := halyardService(t, "spinnaker", "clouddriver", sqlProfile)
	operatorObjects[0].SetOwnerReferences([]metav1.OwnerReference{{Kind: spinnaker.SpinnakerServiceKind}})
	for _, objects := range []objectSet{buildObjects(t, releasedBase), halyardObjects, operatorObjects} {
		for _, method := range []spinnaker.Method{"", spinnaker.Standalone} {
			out := run(t, detect.Options{Method: method,
				Cluster: fakeCluster{objects: objects, openShift: true}.start(t)})
			if found := fixed.FindAllString(out.everything(), -1); found != nil {
				t.Errorf("%v: the output has %q", out.Settings, found)
			}
			expectContains(t, out.everything(), "runAsNonRoot: true", "max-http-request-header-size: 256KB",
				"max-http-header-size: 256KB")
		}
	}
}

func TestRun_FillsAnEmptyDirectory(t *testing.T) {
	directory := t.TempDir()
	before, err := os.Stat(directory)
	must.NoError(t, err)
	run(t, detect.Options{OutputDir: directory, BasePath: releasedBase}).build()
	if after, err := os.Stat(directory); err != nil || !os.SameFile(before, after) {
		t.Errorf("the directory was replaced: %v", err)
	}
}

func TestRun_WarnsAboutFilesOfAKilledRun(t *testing.T) {
	parent := writeTree(t, t.TempDir(), map[string]string{".fairlead-install-1/" + keyFile: "key"})
	warnings := fmt.Sprint(run(t, detect.Options{OutputDir: filepath.Join(parent, "out"),
		BasePath: releasedBase}).Warnings)
	expectContains(t, warnings, filepath.Join(parent, ".fairlead-install-1"), "encryption key")
	expectEqual(t, "reported directories", strings.Count(warnings, ".fairlead-install-"), 1)
}

func TestRun_RejectsBadInputAndWritesNothing(t *testing.T) {
	halyard := func(profile string) *discovery.Cluster {
		return fakeCluster{objects: halyardService(t, "spinnaker", "clouddriver", profile)}.start(t)
	}
	replace := func(old, with string) *discovery.Cluster { return halyard(strings.ReplaceAll(sqlProfile, old, with)) }
	plain := halyardService(t, "spinnaker", "clouddriver", sqlProfile)
	elsewhere := slices.Concat(halyardService(t, "blue", "clouddriver", sqlProfile),
		halyardService(t, "green", "clouddriver", sqlProfile))
	server := func(handler http.HandlerFunc) *discovery.Cluster {
		s := httptest.NewServer(handler)
		if t.Cleanup(s.Close); handler == nil {
			s.Close()
		}
		return &discovery.Cluster{Config: &rest.Config{Host: s.URL}, Context: "test", Namespace: "spinnaker"}
	}
	tree := func(files map[string]string) string { return writeTree(t, t.TempDir(), files) }
	base, occupied := overlayBase(t, ""), tree(map[string]string{"notes": "mine"})
	selected := discovery.ClusterSelection{Namespace: "spinnaker"}

	for name, test := range map[string]struct {
		options detect.Options
		reason  report.ErrorReason
		want    string
	}{
		"unknown method": {detect.Options{Method: "helm"}, report.InvalidOption, "kustomize, operator, halyard, standalone"},
		"invalid registry": {detect.Options{Registry: "https://r.example.com"}, report.InvalidOption,
			"omit the scheme"},
		"occupied": {detect.Options{OutputDir: occupied}, report.InvalidOption, "is not empty"},
		"output is a file": {detect.Options{OutputDir: filepath.Join(occupied, "notes")}, report.InvalidOption,
			"is a file"},
		"output in base": {detect.Options{BasePath: base, OutputDir: filepath.Join(base, "out")},
			report.InvalidOption, "next to the base"},
		"missing base": {detect.Options{BasePath: filepath.Join(base, "none")}, report.InvalidOption,
			"does not exist"},
		"unknown base": {detect.Options{BasePath: occupied}, report.InvalidOption, "no kustomization.yaml"},
		"broken base": {detect.Options{BasePath: overlayBase(t, "components: [none]")}, report.InvalidOption,
			"cannot build"},
		"base with Fairlead": {detect.Options{BasePath: run(t, detect.Options{BasePath: base}).dir},
			report.InvalidOption,
			"already includes Fairlead"},
		"base of another method": {detect.Options{BasePath: base, Method: spinnaker.Halyard}, report.InvalidOption,
			"is for method kustomize"},
		"base of another namespace": {detect.Options{BasePath: base,
			ClusterSelection: discovery.ClusterSelection{Namespace: "blue"}},
			report.InvalidOption, `in namespace "spinnaker"`},
		"base that conflicts": {detect.Options{BasePath: writeTree(t, overlayBase(t, ""), map[string]string{
			render.KustomizationFile: "resources: [upstream, service.yml]",
			"service.yml":            "{apiVersion: v1, kind: Service, metadata: {name: spin-clouddriver-grpc, namespace: spinnaker}}",
		})}, 0, "cannot add Fairlead to --base"},
		"base without the import": {detect.Options{BasePath: writeTree(t, overlayBase(t, ""),
			map[string]string{"upstream/base/spinnaker.yml": "{}"})}, 0, "spring.config.import"},
		"duplicate key in Halyard's config": {detect.Options{BasePath: tree(map[string]string{
			"config":                                 "deploymentConfigurations: [{name: default}]\nx: 1\nx: 2\n",
			"default/profiles/clouddriver-local.yml": sqlProfile})}, report.InvalidOption, `config:3: duplicate key "x"`},
		"quote for Halyard": {detect.Options{Method: spinnaker.Halyard, DatabaseDSN: `u@tcp(db:3306)/cd?sql_mode="ANSI"`}, report.InvalidOption,
			"percent-encode"},
		"password in DSN": {detect.Options{DatabaseDSN: "u:password-from-flag@tcp(db:3306)/cd"}, report.InvalidOption,
			"must not contain a password"},
		"JDBC URL as DSN": {detect.Options{DatabaseDSN: "jdbc:mysql://db/cd?password=password-from-flag"}, report.InvalidOption,
			"must not contain a password"},
		"JDBC URL without user": {detect.Options{DatabaseDSN: "jdbc:mysql://db/cd"}, report.InvalidOption,
			"--database-user"},
		"password as file": {detect.Options{DatabasePasswordFile: "password-from-flag"}, report.InvalidOption,
			"cannot read the file"},
		"password as Secret": {detect.Options{DatabasePasswordSecret: "password-from-flag"}, report.InvalidOption,
			"SECRET/KEY"},
		"missing Secret": {detect.Options{DatabasePasswordSecret: "db/password", Cluster: halyard(sqlProfile)},
			report.NotFound,
			"key password of Secret db"},
		"password in the new key's Secret": {detect.Options{DatabasePasswordSecret: "fairlead-keys/p"},
			report.InvalidOption,
			"--existing-key"},
		"invalid CA": {detect.Options{BasePath: base, DatabaseCAFile: filepath.Join(occupied, "notes")},
			report.InvalidOption, "no PEM"},
		"invalid address": {detect.Options{AgentAddress: "https://bridges"}, report.InvalidOption, "HOST:PORT"},
		"invalid range": {detect.Options{LoadBalancerSourceRanges: []string{"10.1.2.3/8"}}, report.InvalidOption,
			"use 10.0.0.0/8 or 10.1.2.3/32"},
		"range but no name": {detect.Options{LoadBalancerSourceRanges: []string{"10.0.0.0/8"}}, report.InvalidOption,
			"requires --agent-address"},

		"no Spinnaker": {detect.Options{Cluster: fakeCluster{}.start(t)}, report.NotFound,
			"select its cluster with --context"},
		"Spinnaker elsewhere": {detect.Options{ClusterSelection: selected,
			Cluster: fakeCluster{objects: elsewhere}.start(t)}, report.NotFound,
			"a namespace that has one: blue, green"},
		"several namespaces": {detect.Options{Cluster: fakeCluster{objects: elsewhere}.start(t)}, report.InvalidOption,
			"(blue, green); select one with --namespace"},
		"several in one namespace": {detect.Options{Cluster: fakeCluster{objects: append(buildObjects(t, base),
			plain...)}.start(t)},
			0, "Deployments clouddriver and spin-clouddriver"},
		"cluster of another method": {detect.Options{BasePath: base, Method: spinnaker.Kustomize,
			Cluster: fakeCluster{objects: parseObjects(t,
				strings.ReplaceAll(toYAML(t, plain[0].Object), "halyard", "spinnaker-operator"))}.start(t)},
			report.InvalidOption, "needs method operator"},
		"Redis without a database": {detect.Options{Cluster: halyard("redis: {enabled: true}")}, report.InvalidOption,
			"keeps its cache in Redis, so the bridges use polling mode"},
		"SQL mode with SQL tasks only": {detect.Options{CacheMode: "sql",
			Cluster: replace("cache: {enabled: true}", "cache: {}")}, report.InvalidOption,
			"pass --cache-mode polling"},
		"configuration server": {detect.Options{Cluster: halyard("spring.cloud.config.uri: http://config")},
			report.InvalidOption,
			"configuration server; pass --database-dsn"},
		"PostgreSQL for MySQL": {detect.Options{Cluster: halyard(sqlProfile),
			DatabaseDSN: "postgres://cd_migrate@db/cd"},
			report.InvalidOption, "Clouddriver uses MySQL"},
		"MySQL for PostgreSQL with a secret pool URL": {detect.Options{DatabaseDSN: "cd_service@tcp(db:3306)/cd",
			Cluster: halyard(strings.NewReplacer("jdbc:mysql://replica/cd", "encrypted:s3!b:url", "jdbc:mysql",
				"jdbc:postgresql").Replace(sqlProfile))}, report.InvalidOption, "Clouddriver uses PostgreSQL"},
		"two kinds of database": {detect.Options{Cluster: replace("jdbc:mysql", "jdbc:postgresql"),
			DatabaseDSN: "cd_service@tcp(db:3306)/cd"}, report.InvalidOption, "Clouddriver uses PostgreSQL"},
		"undefined value": {detect.Options{Cluster: replace("password-from-profile", `"${DB}"`)}, 0, "${DB}, which no profile"},
		"secret engine": {detect.Options{Cluster: replace("password-from-profile", `"encrypted:s3!b:password-from-"`)},
			report.InvalidOption, detect.PasswordFlagsHint},
		"another user": {detect.Options{Cluster: halyard(sqlProfile), DatabaseDSN: "fairlead@tcp(db:3306)/cd"},
			report.InvalidOption,
			`database user "fairlead"`},
		"proxy and standalone": {detect.Options{Method: spinnaker.Standalone,
			Cluster: replace("db.internal", "127.0.0.1")}, report.InvalidOption,
			"inside Clouddriver's pod"},
		"forbidden Deployments": {detect.Options{Cluster: fakeCluster{objects: plain,
			forbidden: "deployments"}.start(t)}, report.Denied,
			`list deployments in namespace "spinnaker"`},
		"forbidden key": {detect.Options{Cluster: fakeCluster{objects: plain,
			forbidden: detect.KeySecretName}.start(t)}, report.Denied,
			"get secrets/fairlead-keys"},
		"unreachable": {detect.Options{Cluster: server(nil)}, report.Unreachable, "--offline"},
		"expired credentials": {detect.Options{Cluster: server(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusUnauthorized)
		})}, report.Denied, "log in again"},
		"not an API server": {detect.Options{Cluster: server(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, "<html>")
		})}, report.Unreachable, "check the"},
	} {
		t.Run(name, func(t *testing.T) {
			parent, options := t.TempDir(), test.options
			if options.Registry == "" {
				options.Registry = testRegistry
			}
			if options.OutputDir == "" {
				options.OutputDir = filepath.Join(parent, "new", "out")
			}
			_, err := Run(t.Context(), options)
			if err == nil {
				t.Fatal("no error")
			}
			known := &report.Error{}
			errors.As(err, &known)
			if known.Reason != test.reason || !strings.Contains(err.Error(), test.want) ||
				strings.Contains(err.Error(), passwordMarker) {
				t.Errorf("got %q with reason %d, want %q with reason %d and no password", err, known.Reason, test.want,
					test.reason)
			}
			if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
				t.Errorf("the command left %v: %v", left, err)
			}
		})
	}
}

func TestRun_UsesContextNamespaceWithoutClusterWideAccess(t *testing.T) {
	out := run(t, detect.Options{Cluster: fakeCluster{objects: halyardService(t, "spinnaker", "clouddriver",
		sqlProfile),
		forbidden: "/apis/apps/v1/deployments"}.start(t)})
	out.expect("Namespace", "spinnaker", "Deployment spin-clouddriver")
}

func TestRender_DoesNotModifyThePlan(t *testing.T) {
	for _, base := range []string{releasedBase, spinnakerServiceFile(t), halyardHome(t, true)} {
		for _, method := range []spinnaker.Method{"", spinnaker.Standalone} {
			options := detect.Options{Method: method, BasePath: base, Registry: testRegistry, OutputDir: t.TempDir(),
				UseExistingKey: true}
			want, err := detect.Run(t.Context(), options, &report.Report{})
			must.NoError(t, err)
			plan, err := detect.Run(t.Context(), options, &report.Report{})
			must.NoError(t, err)
			_, err = render.Run(plan, &report.Report{})
			must.NoError(t, err)
			if !reflect.DeepEqual(plan, want) {
				t.Errorf("rendering modified the plan for base %s and method %q", base, method)
			}
		}
	}
}
