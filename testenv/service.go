package testenv

import (
	"os"
	"path/filepath"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
	"go.yaml.in/yaml/v3"
)

// installService writes the files that a Spinnaker service reads to dir. It returns the service's process, without
// its log file and health check.
func installService(name, dir, java string, distribution *build.Distribution, settings map[string]any) (process.Spec,
	error) {
	for _, directory := range []string{"config", "plugins", "tmp", "work"} {
		if err := os.MkdirAll(filepath.Join(dir, directory), 0o700); err != nil {
			return process.Spec{}, err
		}
	}
	config, err := yaml.Marshal(settings)
	if err != nil {
		return process.Spec{}, err
	}
	if err := os.WriteFile(filepath.Join(dir, "config", name+".yml"), config, 0o600); err != nil {
		return process.Spec{}, err
	}
	arguments := filepath.Join(dir, "java.args")
	err = os.WriteFile(arguments, []byte(javaArgumentFile([]string{
		"-Xms256m", "-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
		"-Djava.io.tmpdir=" + filepath.Join(dir, "tmp"),
		// The service also reads ~/.spinnaker, which must not be the user's.
		"-Duser.home=" + filepath.Join(dir, "work"),
		// The AWS SDKs on the class path must not query the instance metadata service.
		"-Dcom.amazonaws.sdk.disableEc2Metadata=true", "-Daws.disableEc2Metadata=true",
		"-Dspring.config.additional-location=file:" + filepath.Join(dir, "config") + "/",
		"-cp", distribution.ClassPath, distribution.Main,
	})), 0o600)
	return process.Spec{Name: name, Dir: filepath.Join(dir, "work"), Args: []string{java, "@" + arguments}}, err
}
