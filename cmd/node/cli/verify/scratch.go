package verify

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/tds"
)

const needsScratch = "needs --scratch-database, because it creates permanent objects"

// object is a permanent object that a check or a scenario needs in the scratch database.
type object struct {
	kind       string // the object type, as in CREATE and DROP
	name       string
	definition string
}

// newObject returns an object with a random name, so that it collides with no other run's.
func newObject(kind, definition string) object {
	return object{kind, "sluice_verify_" + strings.ToLower(rand.Text()[:16]), definition}
}

func newTable() object { return newObject("TABLE", "(id int IDENTITY(100, 1), n int)") }

func newProcedure(body string) object { return newObject("PROCEDURE", "AS "+body) }

func newTrigger(table object, body string) object {
	return newObject("TRIGGER", "ON "+table.name+" AFTER INSERT AS "+body)
}

func (o object) create() string { return "CREATE " + o.kind + " " + o.name + " " + o.definition }

func (o object) drop() string {
	id := "OBJECT_ID"
	if o.kind == "USER" {
		id = "USER_ID"
	}
	return fmt.Sprintf("IF %s('%s') IS NOT NULL DROP %s %s", id, o.name, o.kind, o.name)
}

// skipError is the reason why a check or a scenario cannot run.
type skipError string

func (e skipError) Error() string { return string(e) }

// leftoverError reports objects that may still exist in the scratch database.
type leftoverError struct {
	database string
	objects  []object
	cause    error
}

func (e *leftoverError) Error() string {
	var drops []string
	for _, o := range slices.Backward(e.objects) {
		drops = append(drops, o.drop())
	}
	return fmt.Sprintf("cannot remove objects from the scratch database (%v); run this in %s: %s", e.cause, e.database, strings.Join(drops, "; "))
}

// withObjects creates the objects in the scratch database, runs the callback, and drops the objects
// again. The callback gets a copy of s that logs in to the scratch database, or s itself if there are
// no objects. It must close the connections that it opens.
//
// Canceling ctx does not interrupt CREATE or DROP. An interrupted CREATE could still finish after the
// DROP, and leave its object behind.
func withObjects(ctx context.Context, s Server, o Options, objects []object, use func(Server) error) error {
	if len(objects) == 0 {
		return use(s)
	}
	if o.ScratchDatabase == "" {
		return skipError(needsScratch)
	}
	s = s.scratch(o)
	c, err := dial(ctx, s, tds.V74, o.Timeout)
	if err != nil {
		return err
	}
	c.ctx = context.WithoutCancel(ctx)
	for _, object := range objects {
		if r := c.batch(object.create()); len(r.errors) > 0 {
			err = skipError(fmt.Sprintf("the server rejected CREATE %s with error %d: %q", object.kind, r.errors[0].Number, r.errors[0].Text))
			break
		}
	}
	c.close()
	if err = cmp.Or(c.err, err); err == nil {
		err = use(s)
	}
	var cause error
	o.retry(c.ctx, func() bool {
		cause = dropObjects(c.ctx, s, o, objects)
		return transient(cause)
	})
	if cause != nil {
		return &leftoverError{s.Database, objects, cause}
	}
	return err
}

// dropObjects drops the objects on a new connection, because a check can leave its own connection in any state.
func dropObjects(ctx context.Context, s Server, o Options, objects []object) error {
	c, err := dial(ctx, s, tds.V74, o.Timeout)
	if err != nil {
		return err
	}
	defer c.close()
	for _, object := range slices.Backward(objects) {
		if r := c.batch(object.drop()); len(r.errors) > 0 {
			err = errors.Join(err, r.errors[0])
		}
	}
	return errors.Join(err, c.err)
}

// scratch returns the same login for the scratch database.
func (s Server) scratch(o Options) Server {
	s.Database, s.ReadOnly = o.ScratchDatabase, false
	return s
}
