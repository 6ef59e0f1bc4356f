package archive_test

import (
	"bytes"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/images/internal/archive"
	"github.com/fairlead/fairlead/internal/testing/must"
)

var created = time.Unix(1_800_000_000, 0)

func TestArchive_IgnoresOrderAndTimeZone(t *testing.T) {
	files := []archive.File{
		{Name: "LICENSE", Mode: archive.Regular, Data: []byte("text")},
		{Name: "fairlead", Mode: archive.Executable, Data: []byte("program")},
	}
	for format, pack := range map[string]func([]archive.File, time.Time) ([]byte, error){
		"tar.gz": archive.TarGz, "zip": archive.Zip,
	} {
		first, err := pack(files, created.UTC())
		must.NoError(t, err)
		second, err := pack([]archive.File{files[1], files[0]}, created.In(time.FixedZone("JST", 9*60*60)))
		must.NoError(t, err)
		if !bytes.Equal(first, second) {
			t.Errorf("the %s archives differ", format)
		}
	}
}

func TestReadZip_NormalizesJar(t *testing.T) {
	private := []archive.File{
		{Name: "META-INF/", Mode: 0o700}, {Name: "META-INF/MANIFEST.MF", Mode: 0o600, Data: []byte("manifest")},
		{Name: "A.class", Mode: 0o600, Data: []byte("class")},
	}
	want := slices.Clone(private)
	want[0].Mode, want[1].Mode, want[2].Mode = 0o755, 0o644, 0o644
	jar, err := archive.Zip(private, created)
	must.NoError(t, err)
	got, err := archive.ReadZip(jar)
	must.NoError(t, err)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
