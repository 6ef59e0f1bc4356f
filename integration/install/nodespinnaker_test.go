package install

import (
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/google/go-containerregistry/pkg/crane"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// minimalClouddriverConfig lets Clouddriver run without other Spinnaker services.
const minimalClouddriverConfig = `kubernetes: {enabled: true}
server: {port: 7002}
spring: {application: {name: clouddriver}, aop: {auto: false}}
spinnaker: {extensibility: {enable-default-repositories: false}}
services: {front50: {baseUrl: "http://front50:8080"}}
redis: {enabled: false, cache: {enabled: false}, scheduler: {enabled: false}, taskRepository: {enabled: false}}
sql: {taskRepository: {enabled: true}, scheduler: {enabled: true}}`

// applySpinnaker applies the user's Spinnaker, reduced to Clouddriver, with the environment's database.
func (n *nodeInstall) applySpinnaker() {
	const profile, deployment = "components/mariadb/files/clouddriver.yml", "base/clouddriver/deployment.yml"
	n.editBase("base/gate/deployment.yml", "replicas: 1", "replicas: 0")
	n.editBase("base/clouddriver/files/clouddriver.yml", "kubernetes: {enabled: true}", minimalClouddriverConfig)
	n.editBase(deployment, "ghcr.io/spinnaker/clouddriver:main-latest",
		n.pushClouddriver()+"\n          resources: {requests: {cpu: 200m}}")
	n.editBase(profile, "mariadb:3306", n.prepareDatabase())
	if n.clouddriver.Jakarta {
		n.editBase(profile, "default: true", "default: true\n      dialect: MARIADB")
	}
	n.applyBase()
	// A Clouddriver that is replaced during its migrations leaves them locked.
	n.awaitRollout("clouddriver")
}

// prepareDatabase creates the users of the user's SQL profile, and returns the database's address for pods.
func (n *nodeInstall) prepareDatabase() string {
	t := n.t
	db, err := testenv.OpenDatabase(n.cluster.MySQL.DSN)
	must.NoError(t, err)
	defer db.Close()
	statements := []string{
		"GRANT ALL ON clouddriver.* TO clouddriver_service@'127.0.0.1' IDENTIFIED BY 'password-from-base'",
		"GRANT ALL ON clouddriver.* TO clouddriver_migrate@'127.0.0.1' IDENTIFIED BY 'password-from-base'",
		"DROP TABLE cats_v1_resource_template, cats_v1_rel_template",
	}
	for _, statement := range statements {
		_, err := db.ExecContext(t.Context(), statement)
		must.NoError(t, err)
	}
	config, err := mysql.ParseDSN(n.cluster.MySQL.DSN)
	must.NoError(t, err)
	return n.cluster.Node.Expose(t, config.Addr).String()
}

// pushClouddriver pushes an image of Clouddriver, and returns its name.
func (n *nodeInstall) pushClouddriver() string {
	t := n.t
	image, err := crane.Pull(n.cluster.Clusters[0].Image, crane.WithContext(t.Context()))
	must.NoError(t, err)
	layer, classPath := n.packClouddriver()
	image, err = mutate.AppendLayers(image, layer)
	must.NoError(t, err)
	command := []string{"/opt/java/bin/java", "-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
		"-Dcom.amazonaws.sdk.disableEc2Metadata=true", "-Daws.disableEc2Metadata=true", "-Duser.home=/tmp",
		"-Dspring.config.additional-location=file:/opt/spinnaker/config/",
		"-cp", classPath, n.clouddriver.ClouddriverMain}
	image, err = mutate.Config(image, v1.Config{Cmd: command, Env: []string{"PATH=/bin"}, WorkingDir: "/tmp"})
	must.NoError(t, err)
	name := n.cluster.Node.Registry + "/spinnaker/clouddriver:main-latest"
	must.NoError(t, crane.Push(image, name, crane.WithContext(t.Context())))
	return name
}

// packClouddriver returns a layer with Clouddriver's jars, and this machine's Java with its shared libraries.
func (n *nodeInstall) packClouddriver() (layer v1.Layer, classPath string) {
	t, dir := n.t, n.t.TempDir()
	link := func(from, to string) {
		to = filepath.Join(dir, "root", to)
		must.NoError(t, os.MkdirAll(filepath.Dir(to), 0o755))
		must.NoError(t, os.Symlink(from, to))
	}
	jars := filepath.SplitList(n.clouddriver.ClassPath)
	for i, jar := range jars {
		jars[i] = fmt.Sprintf("/opt/clouddriver/lib/%d/%s", i, filepath.Base(jar))
		link(jar, jars[i])
	}
	java, err := filepath.EvalSymlinks(n.clouddriver.Java)
	must.NoError(t, err)
	for _, name := range []string{"bin", "conf", "lib"} {
		link(filepath.Join(java, "../..", name), "opt/java/"+name)
	}
	// Libraries go to /usr/lib, because the image has no ld.so.cache. The dynamic loader keeps its path.
	n.shell(fmt.Sprintf(`cd %q/root
mkdir -p usr/lib
ldd opt/java/bin/java opt/java/lib/server/libjvm.so | grep -v libjli >../libraries
awk '$2 == "=>" { print $3 }' ../libraries | sort -u | xargs cp -t usr/lib
awk '$1 ~ /^\// && NF == 2 { print $1 }' ../libraries | sort -u | xargs cp --parents -t .
tar -chf ../layer.tar --mode=a+rX --exclude=src.zip --ignore-failed-read *`, dir))
	layer, err = tarball.LayerFromFile(filepath.Join(dir, "layer.tar"), tarball.WithMediaType(types.OCILayer),
		tarball.WithCompressionLevel(gzip.NoCompression))
	must.NoError(t, err)
	return layer, strings.Join(jars, ":")
}
