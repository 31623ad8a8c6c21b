package verify

// commentCheck tests that the server ends a line comment where the analyzer does.
func commentCheck() check {
	const query = "SELECT 1 -- sluice verify"
	return check{
		id: "comment-carriage-return", title: "A carriage return without a line feed ends a -- comment",
		consequence: "Sluice takes the rest of such a comment for statements. In transaction pooling, a client that sends one can get wrong settings or lose session state.",
		remedy:      featureInSessionPooling,
		run: func(p *probe) {
			p.expect("the sum in a batch", p.batch(query+"\r+ 2"), "3")
			p.expect("the sum in dynamic SQL", p.batch("DECLARE @q varchar(100) = '"+query+"' + CHAR(13) + '+ 2' EXEC (@q)"), "3")
		},
	}
}
