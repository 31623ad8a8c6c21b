"""Creates and verifies Kerberos tokens with MIT's GSS-API.

Reads one JSON request per line and writes one JSON response; gss.go has the fields.
"""

import base64
import json
import sys
from typing import TypedDict

from gssapi import raw

SPNEGO = raw.OID.from_int_seq("1.3.6.1.5.5.2")
MUTUAL = 0x2  # GSS_C_MUTUAL_FLAG
INTEGRITY = 0x20  # GSS_C_INTEG_FLAG
CHANNEL_BOUND = 0x800  # GSS_C_CHANNEL_BOUND_FLAG


class Request(TypedDict, total=False):
    cache: str
    spn: str
    spnego: bool
    mutual: bool
    seconds: int
    keytab: str
    token: str
    binding: str


class Response(TypedDict, total=False):
    token: str
    client: str
    bound: bool
    error: str


def binding(request: Request) -> raw.ChannelBindings | None:
    if "binding" not in request:
        return None
    return raw.ChannelBindings(application_data=base64.b64decode(request["binding"]))


def initiate(request: Request) -> Response:
    mechanism = SPNEGO if request["spnego"] else raw.MechType.kerberos
    store: dict[bytes | str, bytes | str] = {"ccache": "FILE:" + request["cache"]}
    result = raw.init_sec_context(
        raw.import_name(request["spn"].encode(), raw.NameType.kerberos_principal),
        creds=raw.acquire_cred_from(store, mechs=[mechanism], usage="initiate").creds,
        mech=mechanism,
        lifetime=request.get("seconds"),
        flags=INTEGRITY | (MUTUAL if request["mutual"] else 0),
        channel_bindings=binding(request),
    )
    return {"token": base64.b64encode(result.token or b"").decode()}


def accept(request: Request) -> Response:
    store: dict[bytes | str, bytes | str] = {"keytab": "FILE:" + request["keytab"]}
    result = raw.accept_sec_context(
        base64.b64decode(request.get("token", "")),
        acceptor_creds=raw.acquire_cred_from(store, usage="accept").creds,
        channel_bindings=binding(request),
    )
    if result.more_steps:
        return {"error": "the token is not a complete Kerberos login"}
    flags = int(result.flags)
    response: Response = {
        "client": raw.display_name(result.initiator_name).name.decode(),
        "bound": bool(flags & CHANNEL_BOUND),
    }
    if flags & MUTUAL:
        response["token"] = base64.b64encode(result.token or b"").decode()
    return response


def respond(request: Request) -> Response:
    try:
        return accept(request) if "keytab" in request else initiate(request)
    except raw.GSSError as error:
        return {"error": str(error)}


for line in sys.stdin:
    print(json.dumps(respond(json.loads(line))), flush=True)
