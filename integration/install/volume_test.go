package install

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// TestPod_WritesVolumesLikeKubelet checks that files have the same modes as in a cluster. A volume that specifies no
// mode, such as Halyard's, gets the Kubernetes default.
func TestPod_WritesVolumesLikeKubelet(t *testing.T) {
	mode, group := int32(0o400), int64(os.Getegid())
	secret := func(name string, mode *int32) corev1.Volume {
		return corev1.Volume{Name: name,
			VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "keys",
				DefaultMode: mode}}}
	}
	for _, c := range []struct {
		volume          string
		security        *corev1.PodSecurityContext
		want, whereRoot fs.FileMode
	}{
		{"default", nil, 0o644, 0o644}, {"narrow", nil, 0o400, 0o400},
		{"narrow", &corev1.PodSecurityContext{FSGroup: &group}, 0o400, 0o440},
	} {
		p := &Pod{Spec: corev1.PodSpec{Volumes: []corev1.Volume{secret("default", nil), secret("narrow", &mode)},
			SecurityContext: c.security},
			Objects: []*object{newSecret("keys", map[string]string{"key": "k"})}, Dir: t.TempDir()}
		must.NoError(t, p.Prepare())
		file := filepath.Join(p.volumeDir(c.volume), "key")
		info, err := os.Stat(file)
		must.NoError(t, err)
		want := c.want
		if os.Geteuid() == 0 {
			want = c.whereRoot
		}
		if link, err := os.Readlink(file); info.Mode().Perm() != want || link != "..data/key" || err != nil {
			t.Errorf("%s, %+v: mode %04o by %q, want %04o by ..data/key (%v)", c.volume, c.security, info.Mode().Perm(),
				link, want, err)
		}
	}
}
