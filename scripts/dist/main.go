// Command dist builds the release artifacts for make dist: archives, Debian and Red Hat packages,
// bills of materials (CycloneDX) and checksums. The build is reproducible: a commit gives the same
// bytes on any machine.
package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// release describes the build of one version, from the repository (root) into an output
// folder (to).
type release struct {
	root, to, work string
	version        string
	time           time.Time   // modification time of every packaged file
	manual         [][2]string // the manual's files, as pairs of staged path and packaged name
	sbom           bool        // whether to write bills of materials
}

// target is a platform: GOOS and GOARCH.
type target struct{ os, arch string }

func (t target) binaryName() string {
	if t.os == "windows" {
		return "sluice.exe"
	}
	return "sluice"
}

func main() {
	log.SetFlags(0)
	log.SetPrefix("dist: ")
	root := flag.String("root", "../..", "the repository")
	to := flag.String("to", "../../bin/dist", "folder to write to; what is in it is removed")
	described := flag.String("version", "", "what git describe says of the commit")
	targets := flag.String("targets", "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64,windows/amd64,windows/arm64", "what to build for")
	sbom := flag.Bool("sbom", true, "write bills of materials, which requires building the CycloneDX tool")
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatalf("%q: there are only flags", flag.Arg(0))
	}
	if err := run(*root, *to, *described, *targets, *sbom); err != nil {
		log.Fatal(err)
	}
}

func run(root, to, described, targets string, sbom bool) error {
	var err error
	if root, err = filepath.Abs(root); err != nil {
		return err
	}
	if to, err = filepath.Abs(to); err != nil {
		return err
	}
	when, err := commitTime(root)
	if err != nil {
		return err
	}
	selected, err := parseTargets(targets)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "sluice-dist-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()
	r := release{root: root, to: to, work: work, version: versionOf(described, when), time: when, sbom: sbom}
	if err := errors.Join(os.RemoveAll(to), os.MkdirAll(to, 0o755)); err != nil {
		return err
	}
	if err := r.generate(); err != nil {
		return err
	}
	if r.manual, err = r.stageManual(); err != nil {
		return err
	}
	for _, t := range selected {
		if err := r.make(t); err != nil {
			return fmt.Errorf("%s/%s: %w", t.os, t.arch, err)
		}
	}
	return r.checksums()
}

// parseTargets reads a list of platforms, separated by commas or spaces.
func parseTargets(list string) ([]target, error) {
	var all []target
	for name := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		system, arch, _ := strings.Cut(name, "/")
		if !slices.Contains([]string{"linux", "darwin", "windows"}, system) || arch == "" {
			return nil, fmt.Errorf("unsupported platform %q: use linux/ARCH, darwin/ARCH or windows/ARCH, such as linux/amd64", name)
		}
		all = append(all, target{system, arch})
	}
	if len(all) == 0 {
		return nil, errors.New("the list of platforms is empty")
	}
	return all, nil
}

// commitTime is SOURCE_DATE_EPOCH, or the time of the last commit.
func commitTime(root string) (time.Time, error) {
	text := os.Getenv("SOURCE_DATE_EPOCH")
	if text == "" {
		out, err := exec.Command("git", "-C", root, "log", "-1", "--format=%ct").Output()
		if err != nil {
			return time.Time{}, fmt.Errorf("when was this made? Set SOURCE_DATE_EPOCH: %w", err)
		}
		text = strings.TrimSpace(string(out))
	}
	seconds, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH: %w", err)
	}
	return time.Unix(seconds, 0).UTC(), nil
}

// versionOf converts the output of git describe to a version that package managers sort correctly.
// v1.2.0 becomes 1.2.0, and four commits later 1.2.0+4.g0123abc. Without a tag, commits sort by
// time, and before 0.0.1.
func versionOf(described string, when time.Time) string {
	if v := strings.TrimPrefix(described, "v"); v != "" && strings.Count(v, ".") >= 2 && v[0] >= '0' && v[0] <= '9' {
		version, rest, later := strings.Cut(v, "-")
		if !later {
			return version
		}
		return version + "+" + strings.ReplaceAll(rest, "-", ".")
	}
	v := "0.0.0+git" + when.Format("20060102150405")
	if described != "" {
		v += "." + strings.ReplaceAll(described, "-", ".")
	}
	return v
}

// generate runs the binary to produce its man page and completion scripts.
func (r release) generate() error {
	native := filepath.Join(r.work, "sluice")
	if err := r.build(target{runtime.GOOS, runtime.GOARCH}, native); err != nil {
		return err
	}
	for file, args := range map[string][]string{
		"sluice.1":    {"man"},
		"sluice.bash": {"completion", "bash"},
		"_sluice":     {"completion", "zsh"},
		"sluice.fish": {"completion", "fish"},
		"sluice.ps1":  {"completion", "powershell"},
	} {
		text, err := exec.Command(native, args...).Output()
		if err != nil {
			return fmt.Errorf("sluice %s: %w", strings.Join(args, " "), err)
		}
		if err := os.WriteFile(filepath.Join(r.work, file), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// build builds a static binary without the build machine's paths.
func (r release) build(t target, to string) error {
	cmd := exec.Command("go", "build", "-trimpath", "-buildvcs=false",
		"-ldflags", "-s -w -buildid= -X main.version="+r.version, "-o", to, "./cmd/node/sluice")
	cmd.Dir, cmd.Stderr = r.root, os.Stderr
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+t.os, "GOARCH="+t.arch, "GOAMD64=v1", "GOARM64=v8.0", "GOWORK=off")
	return cmd.Run()
}

func (r release) make(t target) error {
	binary := filepath.Join(r.work, t.os+"_"+t.arch, t.binaryName())
	if err := r.build(t, binary); err != nil {
		return err
	}
	name := fmt.Sprintf("sluice_%s_%s_%s", r.version, t.os, t.arch)
	if r.sbom {
		if err := r.materials(binary, name+".cdx.json"); err != nil {
			return err
		}
	}
	if err := r.archive(t, binary, name); err != nil {
		return err
	}
	if t.os != "linux" {
		return nil
	}
	for _, format := range []string{"deb", "rpm"} {
		if err := r.pack(binary, t.arch, format); err != nil {
			return fmt.Errorf("%s: %w", format, err)
		}
	}
	return nil
}

// materials writes a bill of materials, which lists the modules in a binary.
func (r release) materials(binary, file string) error {
	cmd := exec.Command("go", "tool", "cyclonedx-gomod", "bin", "-json", "-std", "-noserial", "-notimestamp", "-version", r.version, "-output", filepath.Join(r.to, file), binary)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("cyclonedx-gomod: %w: %s", err, out)
	}
	return nil
}

func (r release) checksums() error {
	files, err := filepath.Glob(filepath.Join(r.to, "*"))
	if err != nil {
		return err
	}
	slices.Sort(files)
	var sums bytes.Buffer
	for _, f := range files {
		data, err := os.ReadFile(f)
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(data), filepath.Base(f))
	}
	fmt.Print(sums.String())
	return os.WriteFile(filepath.Join(r.to, "SHA256SUMS"), sums.Bytes(), 0o644)
}
