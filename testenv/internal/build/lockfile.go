package build

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// lockLinePattern matches GROUP:ARTIFACT:VERSION[:CLASSIFIER] SHA256.
var lockLinePattern = regexp.MustCompile(`^([\w.-]+):([\w.-]+):([\w.+-]+)(?::([\w.-]+))? ([0-9a-f]{64})$`)

// pinnedJar is a line of a lock file.
type pinnedJar struct {
	group, artifact, version, classifier, checksum string
	// fileName is the jar's name in a distribution. It is unique within a lock file.
	fileName string
}

// repositoryPath returns the path of the jar in a Maven repository.
func (j pinnedJar) repositoryPath() string {
	name := j.artifact + "-" + j.version
	if j.classifier != "" {
		name += "-" + j.classifier
	}
	return filepath.Join(strings.ReplaceAll(j.group, ".", "/"), j.artifact, j.version, name+".jar")
}

// readLockFile returns the jars of a lock file, in the order of the class path.
func readLockFile(path string) ([]pinnedJar, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	var jars []pinnedJar
	isNameTaken := map[string]bool{}
	for line := range strings.Lines(string(content)) {
		fields := lockLinePattern.FindStringSubmatch(strings.TrimSpace(line))
		if fields == nil {
			return nil, fmt.Errorf("%s:%d: expected GROUP:ARTIFACT:VERSION SHA256", path, len(jars)+1)
		}
		jar := pinnedJar{group: fields[1], artifact: fields[2], version: fields[3], classifier: fields[4],
			checksum: fields[5]}
		jar.fileName = filepath.Base(jar.repositoryPath())
		if isNameTaken[jar.fileName] {
			jar.fileName = jar.group + "." + jar.fileName
		}
		isNameTaken[jar.fileName] = true
		jars = append(jars, jar)
	}
	return jars, nil
}
