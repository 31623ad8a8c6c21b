package nodetest

// KeepingPin follows SQL that creates a #table, so that the table pins its client until it is dropped. It reads an
// object ID, which a restore would change.
const KeepingPin = " DECLARE @id int = OBJECT_ID('tempdb..#t')"
