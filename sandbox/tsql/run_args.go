package tsql

import "strings"

// bindArgs creates a call's parameter variables from its arguments.
func (r *runner) bindArgs(proc string, f *frame, params []procParam, args []procArg) error {
	given := make([]bool, len(params))
	named := false
	for i, a := range args {
		at := i
		if a.name != "" {
			named = true
			at = -1
			for j, p := range params {
				if strings.EqualFold(p.name, a.name) {
					at = j
				}
			}
			if at < 0 {
				if proc == "sp_executesql" {
					return errf(8178, "The parameterized query expects no parameter '%s'.", a.name)
				}
				return errf(8145, "%s is not a parameter for procedure %s.", a.name, proc)
			}
		} else if named {
			return abortf(119, "Must pass parameter number %d and subsequent parameters as '@name = value'. After the form '@name = value' has been used, all subsequent parameters must be passed in the form '@name = value'.", i+1).class(15)
		}
		if at >= len(params) {
			return errf(8144, "Procedure or function %s has too many arguments specified.", proc).state(2)
		}
		p := params[at]
		if a.output && !p.output {
			return errf(8162, `The formal parameter "%s" was not declared as an OUTPUT parameter, but the actual parameter passed in requested output.`, p.name).state(2)
		}
		if p.table != nil {
			if err := r.bindTableParam(f, p, a); err != nil {
				return err
			}
			given[at] = true
			continue
		}
		if a.deflt {
			continue
		}
		v, err := convert(a.val, a.t, p.t, convOpts{dateFormat: r.s.opts.dateFormat})
		if err != nil {
			return err
		}
		given[at] = true
		f.vars[strings.ToLower(p.name)] = &localVar{t: p.t, val: v}
	}
	for i, p := range params {
		if given[i] {
			continue
		}
		if p.table != nil {
			if err := r.bindTableParam(f, p, procArg{}); err != nil {
				return err
			}
			continue
		}
		lv := &localVar{t: p.t}
		f.vars[strings.ToLower(p.name)] = lv
		switch {
		case p.deflt != nil:
			v, t, err := r.eval(p.deflt, false)
			if err != nil {
				return err
			}
			if lv.val, err = convert(v, t, p.t, convOpts{}); err != nil {
				return err
			}
		case proc == "sp_executesql":
			return errf(8178, "The parameterized query '' expects the parameter '%s', which was not supplied.", p.name)
		default:
			return errf(201, "Procedure or function '%s' expects parameter '%s', which was not supplied.", proc, p.name).state(4)
		}
	}
	return nil
}

// outputs hands the values of OUTPUT parameters back to the caller.
func (r *runner) outputs(f *frame, params []procParam, args []procArg) error {
	for i, a := range args {
		if !a.output || a.set == nil {
			continue
		}
		at := i
		if a.name != "" {
			for j, p := range params {
				if strings.EqualFold(p.name, a.name) {
					at = j
				}
			}
		}
		if at >= len(params) {
			continue
		}
		v := f.vars[strings.ToLower(params[at].name)]
		if err := a.set(v.val, v.t); err != nil {
			return err
		}
	}
	return nil
}
