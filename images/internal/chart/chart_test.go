package chart_test

import (
	"encoding/json"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/images/internal/archive"
	"github.com/fairlead/fairlead/images/internal/chart"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestArtifact_HasVersionAndRegistry(t *testing.T) {
	const build release.Build = "v1.2.3+0123456789ab"
	created := time.Unix(1_800_000_000, 0)
	packaged, err := chart.Package(os.DirFS("../../../"+chart.SourceDir), build, created)
	must.NoError(t, err)
	artifact, err := chart.Artifact(packaged, build, "registry.example.com/team", created)
	must.NoError(t, err)

	config, err := artifact.RawConfigFile()
	must.NoError(t, err)
	var metadata struct{ Name, Version, AppVersion string }
	must.NoError(t, json.Unmarshal(config, &metadata))
	if metadata.Name != chart.Name || metadata.Version != "1.2.3" || metadata.AppVersion != "1.2.3" {
		t.Errorf("got metadata %+v", metadata)
	}

	layers, err := artifact.Layers()
	must.NoError(t, err)
	blob, err := layers[0].Compressed()
	must.NoError(t, err)
	content, err := io.ReadAll(blob)
	must.NoError(t, err)
	files, err := archive.ReadTarGz(content)
	must.NoError(t, err)
	values, _ := archive.Find(files, chart.Name+"/values.yaml")
	if !strings.Contains(string(values), "repository: registry.example.com/team/fairlead-agent\n") {
		t.Errorf("the default image is not in the registry:\n%s", values)
	}
}
