package leak

import (
	"fmt"
	"strconv"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/tds"
)

// dayEvent is something that an administrator does. It starts and ends with idle clients and
// readable code, and lets the clients work in between.
type dayEvent struct {
	name string
	run  func(*day)
}

// Seed n begins with the nth event. So the default seeds always run the first five, and tenants-together
// in a fleet.
var dayEvents = []dayEvent{
	{"every-form", (*day).runEveryForm},
	{"tenant-script", (*day).runTenantScript},
	{"cold-start", (*day).coldStart},
	{"reload", func(d *day) { d.work(d.reload) }},
	{"tenants-together", (*day).changeTenantsTogether},
	{"bucket-login", (*day).toggleBucketLogin},
	{"archive-offline", func(d *day) {
		d.withoutArchive(d.route(), "ALTER DATABASE archive SET OFFLINE WITH ROLLBACK IMMEDIATE", "ALTER DATABASE archive SET ONLINE")
	}},
	{"archive-renamed", func(d *day) {
		d.withoutArchive(d.route(), "ALTER DATABASE archive MODIFY NAME = retired", "ALTER DATABASE retired MODIFY NAME = archive")
	}},
	{"archive-dropped", func(d *day) {
		d.withoutArchive(d.route(), "BACKUP DATABASE archive TO DISK = 'last'; DROP DATABASE archive", "RESTORE DATABASE archive FROM DISK = 'last'")
	}},
	{"archive-restored", (*day).restoreArchive},
	{"shop-restored", func(d *day) { d.replaceShop("RESTORE DATABASE %s FROM DISK = 'staged' WITH REPLACE") }},
	{"shop-swapped", func(d *day) { d.replaceShop("DROP DATABASE %s; ALTER DATABASE staging MODIFY NAME = %[1]s") }},
	{"migration", (*day).migrate},
	{"app-password", (*day).changeAppPassword},
	{"reader-password", (*day).changeReaderPassword},
	{"permissions", (*day).denyDefinitions},
	{"defaults", (*day).changeDefaults},
}

func (d *day) route() route { return pickRandom(d.r, viaNode, bypass) }

func (d *day) nextVersion() int {
	d.versions++
	return d.versions
}

func adminLogin(database string) tds.Login7 {
	return tds.Login7{UserName: nodetest.User, Password: nodetest.Password, Database: database, AppName: "admin", HostName: "admin"}
}

// adminSession connects to master on both servers. exec compares the responses to its batches.
func (d *day) adminSession(via route) (exec func(batches ...string), disconnect func()) {
	var node *nodetest.Node
	if via == viaNode {
		node = pickRandom(d.r, d.nodes.all...)
	}
	c, err := d.connect(node, adminLogin("master"))
	d.check(err)
	exec = func(batches ...string) {
		for _, text := range batches {
			d.note("  %s: %s", via, text)
			d.check(c.run(batchOf("%s", text)))
			d.nodes.noteChange(&c)
		}
	}
	return exec, c.close
}

func (d *day) admin(via route, batches ...string) {
	exec, disconnect := d.adminSession(via)
	defer disconnect()
	exec(batches...)
}

// announce runs REREAD after new code or a GRANT that a node may not know of, as the manual advises.
func (d *day) announce(via route, database string) {
	switch {
	case via == bypass:
		d.totals.exceptions.add(exceptReread)
	case d.nodes.takeLate():
		d.totals.exceptions.add(exceptLatePeer)
	default:
		return
	}
	d.nodes.command("REREAD DATABASE " + database)
}

// workDisturbed runs the clients' tasks, often with a second event that makes the node read
// code.
func (d *day) workDisturbed() {
	switch d.r.IntN(4) {
	case 0:
		d.coldStart()
	case 1:
		d.work(d.reload)
	case 2:
		if shop := pickRandom(d.r, shops...); shop != d.closedShop {
			d.work(func() { d.admin(viaNode, "USE "+shop, versionedProcedure("unused", d.nextVersion())) })
		}
	}
	d.work()
}

func (d *day) coldStart() {
	d.disconnect(shops...)
	d.nodes.restart(d.r.IntN(len(d.nodes.all)))
}

func (d *day) reload() {
	d.note("  reload, bucket login %t", d.bucketLogin)
	d.nodes.reload()
}

func (d *day) toggleBucketLogin() {
	d.bucketLogin = !d.bucketLogin || d.executeOnly
	d.work(d.reload)
}

// withoutArchive makes the archive database unavailable while clients call a procedure that
// refers to it only in a branch that never runs.
func (d *day) withoutArchive(via route, remove, restore string) {
	d.archiveDown = true
	d.work(func() { d.admin(via, remove) })
	d.workDisturbed()
	d.admin(via, restore)
	d.archiveDown = false
}

// stage restores the given database's initial backup as the database "staging". It installs a new
// version of the procedure there, and backs the result up as "staged".
func (d *day) stage(database, procedure string) {
	d.admin(bypass, "RESTORE DATABASE staging FROM DISK = '"+database+"' WITH REPLACE", "USE staging",
		versionedProcedure(procedure, d.nextVersion()), "USE master; BACKUP DATABASE staging TO DISK = 'staged' WITH INIT")
}

func (d *day) restoreArchive() {
	via := d.route()
	d.stage("archive", "note")
	d.withoutArchive(via, "RESTORE DATABASE archive FROM DISK = 'staged' WITH REPLACE, NORECOVERY", "RESTORE DATABASE archive WITH RECOVERY")
	d.announce(via, "archive")
}

// replaceShop replaces a database by one with different code, while the other database's clients work.
func (d *day) replaceShop(format string) {
	via, shop := d.route(), pickRandom(d.r, shops...)
	d.stage(shop, "report")
	d.closedShop = shop
	d.disconnect(shop)
	d.work(func() { d.admin(via, "ALTER DATABASE "+shop+" SET OFFLINE WITH ROLLBACK IMMEDIATE") })
	d.workDisturbed()
	d.admin(via, fmt.Sprintf(format, shop))
	d.announce(via, shop)
	d.closedShop = ""
}

// migrate keeps a procedure and a column default locked while clients use other objects.
func (d *day) migrate() {
	via, shop, version := d.route(), pickRandom(d.r, shops...), d.nextVersion()
	if via == viaNode && (d.pool == 1 || d.pool == 2 && d.executeOnly) {
		d.totals.exceptions.add(exceptSmallPool)
		via = bypass // the migration's transaction would take the clients' only connection
	}
	exec, disconnect := d.adminSession(via)
	defer disconnect()
	d.reportLocked = true
	d.work(func() {
		exec("USE "+shop, "BEGIN TRAN", "ALTER TABLE invoices ADD CONSTRAINT unpaid DEFAULT 0 FOR paid", versionedProcedure("report", version))
	})
	if via == bypass {
		d.workDisturbed()
	} else {
		d.work()
	}
	if d.r.IntN(3) == 0 {
		exec("ROLLBACK")
	} else {
		exec("COMMIT", "ALTER TABLE invoices DROP CONSTRAINT unpaid")
		d.announce(via, shop)
	}
	d.reportLocked = false
}

func (d *day) changePassword(login string) string {
	password := fmt.Sprint("Changed!", d.nextVersion())
	d.admin(d.route(), fmt.Sprintf("ALTER LOGIN %s WITH PASSWORD = '%s'", login, password))
	return password
}

func (d *day) changeAppPassword() {
	d.appPassword = d.changePassword("app")
	d.totals.exceptions.add(exceptNewPassword)
	d.disconnect(shops...)
}

// changeReaderPassword changes the password of the bucket's login, and kills that login's
// connections. The node has the old password until a reload.
func (d *day) changeReaderPassword() {
	password := d.changePassword("reader")
	db := nodetest.Conn(d.t, nodetest.DSN(d.servers[0].Addr(), "master"))
	for _, row := range nodetest.Rows(d.t, db, "SELECT session_id FROM sys.dm_exec_sessions WHERE login_name = 'reader'") {
		id, err := strconv.Atoi(row["session_id"])
		d.check(err)
		d.note("  KILL %d", id)
		d.servers[0].KillSession(id)
	}
	if d.executeOnly {
		d.workPinned()
	} else {
		d.workDisturbed()
	}
	d.readerPassword = password
	d.reload()
}

// workPinned runs client tasks while no login can read the stored code. Clients that call the
// code are then pinned, as intended, so the number of active clients is limited to the
// available connections.
func (d *day) workPinned() {
	d.totals.exceptions.add(exceptUnreadable)
	if d.r.IntN(2) == 0 {
		d.coldStart()
	}
	d.workers, d.unreadable = min(max(1, d.pool-len(d.nodes.all)), len(d.clients)), true
	d.work()
	d.workers, d.unreadable = len(d.clients), false
}

// denyDefinitions denies VIEW DEFINITION to a login for a while.
func (d *day) denyDefinitions() {
	via, shop, login := d.route(), pickRandom(d.r, shops...), "app"
	if d.executeOnly || d.bucketLogin && d.r.IntN(2) == 0 {
		login = "reader"
	}
	if via == viaNode && d.pool == 1 {
		d.totals.exceptions.add(exceptSmallPool)
		via = bypass // a pinned client may have the only connection
	}
	d.admin(via, "USE "+shop, "DENY VIEW DEFINITION TO "+login)
	if d.executeOnly || login == "app" && (!d.bucketLogin || d.pool == 1) {
		d.workPinned()
	} else {
		d.workDisturbed()
	}
	d.admin(via, "USE "+shop, "GRANT VIEW DEFINITION TO "+login)
	d.announce(via, shop)
}

// changeDefaults changes the login's defaults for new sessions. Connected clients keep their
// database and language.
func (d *day) changeDefaults() {
	d.defaultShop = pickRandom(d.r, shops...)
	options := fmt.Sprintf(" WITH DEFAULT_DATABASE = %s, DEFAULT_LANGUAGE = %s", d.defaultShop, pickRandom(d.r, "us_english", "Deutsch", "British"))
	via := d.route()
	d.admin(via, "ALTER LOGIN app"+options)
	if via == bypass {
		d.totals.exceptions.add(exceptDefaults)
		d.nodes.command("RECONNECT")
	}
	d.admin(d.route(), "ALTER LOGIN reader WITH DEFAULT_LANGUAGE = "+pickRandom(d.r, "us_english", "Deutsch"))
}
