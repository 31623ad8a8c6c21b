package tsql

import (
	"crypto/subtle"
	"strings"
)

// credentials are the password and settings of a login created by CREATE LOGIN.
type credentials struct {
	password, database, language string
	disabled                     bool
}

// loginOptions are the options of CREATE LOGIN or ALTER LOGIN that have an effect here.
type loginOptions struct {
	password *string
	database string
	language string
	disabled *bool
}

func parseLoginOptions(toks []token) (o loginOptions, err error) {
	for i, t := range toks {
		if t.kind != tokIdent || i > 0 && toks[i-1].text == "=" {
			continue
		}
		assigned := i+2 < len(toks) && toks[i+1].text == "="
		switch {
		case t.upper == "HASHED" || t.upper == "MUST_CHANGE":
			return o, errUnsupported("the login option " + t.upper)
		case t.upper == "PASSWORD" && assigned:
			o.password = &toks[i+2].text
		case t.upper == "DEFAULT_DATABASE" && assigned:
			o.database = toks[i+2].text
		case t.upper == "DEFAULT_LANGUAGE" && assigned:
			l, ok := languages[strings.ToLower(toks[i+2].text)]
			if !ok {
				return o, errUnsupported("the language " + toks[i+2].text)
			}
			o.language = l.name
		case t.upper == "DISABLE" || t.upper == "ENABLE":
			disabled := t.upper == "DISABLE"
			o.disabled = &disabled
		}
	}
	return o, nil
}

func (c *credentials) apply(o loginOptions) {
	if o.password != nil {
		c.password = *o.password
	}
	if o.database != "" {
		c.database = o.database
	}
	if o.language != "" {
		c.language = o.language
	}
	if o.disabled != nil {
		c.disabled = *o.disabled
	}
}

// Authenticate checks the password of a login that CREATE LOGIN made, and returns its default
// database. If the password is correct and newPassword is not nil, it changes the password.
func (e *Engine) Authenticate(user, password string, newPassword *string) (database string, ok bool) {
	e.cat.mu.Lock()
	defer e.cat.mu.Unlock()
	at := findAccount(e.cat.logins, user)
	if at < 0 {
		return "", false
	}
	l := e.cat.logins[at]
	if l.role || l.disabled || subtle.ConstantTimeCompare([]byte(l.password), []byte(password)) != 1 {
		return "", false
	}
	l.apply(loginOptions{password: newPassword})
	if l.database == "" {
		return "master", true
	}
	return l.database, true
}

// DefaultLanguage returns the DEFAULT_LANGUAGE of a login, or "" if it has none.
func (e *Engine) DefaultLanguage(user string) string {
	e.cat.mu.RLock()
	defer e.cat.mu.RUnlock()
	if at := findAccount(e.cat.logins, user); at >= 0 {
		return e.cat.logins[at].language
	}
	return ""
}
