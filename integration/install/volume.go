package install

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Prepare fills the volumes like a kubelet. Call it again after changing Objects.
func (p *Pod) Prepare() error {
	for _, v := range p.Spec.Volumes {
		files, err := p.volumeFiles(v.VolumeSource)
		if err != nil {
			return fmt.Errorf("volume %s: %w", v.Name, err)
		}
		for name, content := range files {
			files[name] = []byte(p.localizeUnlessVerbatim(string(content)))
			if p.Edit != nil {
				if files[name], err = p.Edit(name, files[name]); err != nil {
					return fmt.Errorf("volume %s: %s: %w", v.Name, name, err)
				}
			}
		}
		if err := p.writeVolume(v.Name, files, modeOf(v.VolumeSource)); err != nil {
			return fmt.Errorf("volume %s: %w", v.Name, err)
		}
	}
	return nil
}

// writeVolume writes files to a new directory in the volume, and points the "..data" symlink at it. Each file is a
// symlink through "..data", so all files change atomically.
func (p *Pod) writeVolume(volume string, files map[string][]byte, mode fs.FileMode) error {
	directory := p.volumeDir(volume)
	before, err := filepath.Glob(filepath.Join(directory, "..2026*"))
	if err != nil {
		return err
	}
	written := fmt.Sprintf("..2026_01_01_00_00_00.%d", len(before)+1)
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return err
	}
	for name, content := range files {
		file := filepath.Join(directory, written, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, content, 0o600),
			os.Chmod(file, mode)); err != nil {
			return err
		}
		first, _, _ := strings.Cut(name, "/")
		if err := os.Symlink(filepath.Join("..data", first), filepath.Join(directory, first)); err != nil &&
			!errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	if len(files) > 0 {
		next := filepath.Join(directory, "..data_tmp")
		if err := errors.Join(os.Symlink(written, next),
			os.Rename(next, filepath.Join(directory, "..data"))); err != nil {
			return err
		}
	}
	return errors.Join(os.Chmod(directory, 0o777), p.applyFSGroup(directory))
}

// applyFSGroup makes the files of a volume owned and readable by the pod's fsGroup. It does nothing unless it runs as
// root, because local processes work without it.
func (p *Pod) applyFSGroup(directory string) error {
	s := p.Spec.SecurityContext
	if s == nil || s.FSGroup == nil || os.Geteuid() != 0 {
		return nil
	}
	return filepath.WalkDir(directory, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if err := os.Lchown(path, -1, int(*s.FSGroup)); err != nil || entry.Type() == fs.ModeSymlink {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		extraMode := fs.FileMode(0o440)
		if entry.IsDir() {
			extraMode = 0o550 | fs.ModeSetgid
		}
		return os.Chmod(path, info.Mode()|extraMode)
	})
}

// modeOf returns the mode of a volume's files.
func modeOf(v corev1.VolumeSource) fs.FileMode {
	var mode *int32
	switch {
	case v.ConfigMap != nil:
		mode = v.ConfigMap.DefaultMode
	case v.Secret != nil:
		mode = v.Secret.DefaultMode
	case v.Projected != nil:
		mode = v.Projected.DefaultMode
	}
	if mode == nil {
		return 0o644 // the Kubernetes default
	}
	return fs.FileMode(*mode)
}

// volumeFiles returns the contents of a volume by file name.
func (p *Pod) volumeFiles(v corev1.VolumeSource) (map[string][]byte, error) {
	switch {
	case v.ConfigMap != nil:
		if v.ConfigMap.Optional != nil && *v.ConfigMap.Optional && !p.hasObject("ConfigMap", v.ConfigMap.Name) {
			return nil, nil
		}
		return p.selectKeys("ConfigMap", v.ConfigMap.Name, v.ConfigMap.Items)
	case v.Secret != nil && v.Secret.Optional != nil && *v.Secret.Optional:
		return p.selectOptionalKeys("Secret", v.Secret.SecretName, v.Secret.Items)
	case v.Secret != nil:
		return p.selectKeys("Secret", v.Secret.SecretName, v.Secret.Items)
	case v.Projected != nil:
		all := map[string][]byte{}
		for _, s := range v.Projected.Sources {
			var files map[string][]byte
			var err error
			switch {
			case s.ConfigMap != nil:
				files, err = p.selectKeys("ConfigMap", s.ConfigMap.Name, s.ConfigMap.Items)
			case s.Secret != nil:
				files, err = p.selectKeys("Secret", s.Secret.Name, s.Secret.Items)
			case s.ServiceAccountToken != nil && p.Token != nil:
				var token []byte
				token, err = p.Token(s.ServiceAccountToken.Audience)
				files = map[string][]byte{s.ServiceAccountToken.Path: token}
			default:
				err = errors.New("a source that is not known here")
			}
			if err != nil {
				return nil, err
			}
			maps.Copy(all, files)
		}
		return all, nil
	case v.EmptyDir != nil:
		return nil, nil
	}
	return nil, errors.New("a kind of volume that is not known here")
}

func (p *Pod) selectKeys(kind, name string, items []corev1.KeyToPath) (map[string][]byte, error) {
	data, err := p.objectData(kind, name)
	if err != nil || len(items) == 0 {
		return data, err
	}
	chosen := map[string][]byte{}
	for _, item := range items {
		content, ok := data[item.Key]
		if !ok {
			return nil, fmt.Errorf("%s %s has no key %s", kind, name, item.Key)
		}
		chosen[item.Path] = content
	}
	return chosen, nil
}

// selectOptionalKeys is like selectKeys, but skips a missing object or missing keys.
func (p *Pod) selectOptionalKeys(kind, name string, items []corev1.KeyToPath) (map[string][]byte, error) {
	if !p.hasObject(kind, name) {
		return nil, nil
	}
	data, err := p.objectData(kind, name)
	if err != nil || len(items) == 0 {
		return data, err
	}
	chosen := map[string][]byte{}
	for _, item := range items {
		if content, ok := data[item.Key]; ok {
			chosen[item.Path] = content
		}
	}
	return chosen, nil
}

// refersTo reports whether the pod's reference to kind and name resolves to o.
func (p *Pod) refersTo(o *unstructured.Unstructured, kind, name string) bool {
	return o.GetKind() == kind && o.GetName() == name &&
		(o.GetNamespace() == "" || p.Namespace == "" || o.GetNamespace() == p.Namespace)
}

func (p *Pod) hasObject(kind, name string) bool {
	return slices.ContainsFunc(p.Objects, func(o *unstructured.Unstructured) bool { return p.refersTo(o, kind, name) })
}

func (p *Pod) objectData(kind, name string) (map[string][]byte, error) {
	for _, o := range p.Objects {
		if !p.refersTo(o, kind, name) {
			continue
		}
		all := map[string][]byte{}
		plain, _, err := unstructured.NestedStringMap(o.Object, "data")
		if err != nil {
			return nil, err
		}
		for key, value := range plain {
			content := []byte(value)
			if kind == "Secret" {
				if content, err = base64.StdEncoding.DecodeString(value); err != nil {
					return nil, err
				}
			}
			all[key] = content
		}
		binary, _, err := unstructured.NestedStringMap(o.Object, "binaryData")
		if err != nil {
			return nil, err
		}
		for key, value := range binary {
			if all[key], err = base64.StdEncoding.DecodeString(value); err != nil {
				return nil, err
			}
		}
		written, _, err := unstructured.NestedStringMap(o.Object, "stringData")
		for key, value := range written {
			all[key] = []byte(value)
		}
		return all, err
	}
	return nil, fmt.Errorf("%s %s/%s is not among the %d objects", kind, p.Namespace, name, len(p.Objects))
}
