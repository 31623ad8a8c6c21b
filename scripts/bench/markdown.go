package main

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
)

// markdown writes the report's tables and a description of the run. part names a section of
// docs/results/pooling.md, which determines the table. For any other name, markdown writes every
// figure.
func (r *report) markdown(w io.Writer, part string) {
	if p, published := r.pageTable(part); published {
		if t := r.fill(p); len(t.rows) > 0 {
			fmt.Fprintf(w, "\n**%s**\n", p.question)
			t.markdown(w, p.rowHeading)
		}
	} else {
		for _, measure := range r.measures() {
			r.tableOf(measure).markdown(w, measure)
		}
	}
	r.listMissedGoals(w)
	fmt.Fprintf(w, "\n%s Server: %s; %s.\n", r.Sentence(), r.Backend, r.Took)
	for _, name := range slices.Sorted(maps.Keys(r.Skipped)) {
		fmt.Fprintf(w, "\nWithout %s: %s.\n", name, r.Skipped[name])
	}
	for _, warning := range r.Warnings {
		fmt.Fprintf(w, "\nWarning: %s.\n", warning)
	}
}

// listMissedGoals writes the goals that the run has missed. scripts/lint finds them by the word in bold.
func (r *report) listMissedGoals(w io.Writer) {
	missed := slices.DeleteFunc(slices.Clone(r.Goals), func(g goal) bool { return g.Met })
	if len(missed) == 0 {
		return
	}
	fmt.Fprint(w, "\nThese targets were **missed**:\n\n")
	for _, g := range missed {
		sign, _ := g.signAndVerdict()
		fmt.Fprintf(w, "- %s: %s (target %s %s)\n", g.Text, number(g.Value), sign, number(g.Bound))
	}
}

func (t table) markdown(w io.Writer, corner string) {
	fmt.Fprintf(w, "\n| %s | %s |", corner, strings.Join(t.columns, " | "))
	fmt.Fprintf(w, "\n|---|%s\n", strings.Repeat("--:|", len(t.columns)))
	for _, row := range t.rows {
		fmt.Fprintf(w, "| %s | %s |\n", row.target, strings.Join(row.cells, " | "))
	}
}

// partMarks returns the comments that delimit a command's part of a document. Each command replaces
// only its own part.
func partMarks(name string) (from, to string) {
	return "<!-- " + name + " -->\n", "<!-- end of " + name + " -->\n"
}

// saveMarkdown replaces the named section of the document at path with the report. The document
// must already contain the section's markers (see partMarks).
func (r *report) saveMarkdown(path, name string) error {
	doc, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var part bytes.Buffer
	r.markdown(&part, name)
	doc, err = replacePart(doc, name, part.Bytes())
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return r.WritePage(path, string(doc))
}

func replacePart(doc []byte, name string, part []byte) ([]byte, error) {
	from, to := partMarks(name)
	before, rest, ok := bytes.Cut(doc, []byte(from))
	_, after, ok2 := bytes.Cut(rest, []byte(to))
	if !ok || !ok2 {
		return nil, fmt.Errorf("there is no part %q", name)
	}
	return bytes.Join([][]byte{before, []byte(from), part, []byte(to), after}, nil), nil
}
