#!/usr/bin/env python3
"""Verifies proofs, checkpoints and reports of Holdfast's audit log. It needs only Python 3.8, and no network.

    verify-audit.py --keys KEYS --proof FILE...                    inclusion and consistency proofs
    verify-audit.py --keys KEYS --proof FILE --checkpoint FILE     a consistency proof from a checkpoint that you kept
    verify-audit.py --keys KEYS --checkpoint FILE [--bundle FILE]  a checkpoint, and an export against it
    verify-audit.py --keys KEYS --report DIR                       the folder of a report
    verify-audit.py --keys KEYS --report DIR --bundle FILE         also recomputes its approvals from a full export

With --policy FILE, a quorum of the outside witnesses in that file must also have cosigned the checkpoints.
The files must not contradict each other, and a report must be linked to each --checkpoint by a proof or an export.
A report with custom controls needs --controls DIGEST. Only `holdfast audit verify` recomputes counts and pages.
Without --keys, a proof or report is NOT VERIFIED: the keys inside it reveal damage, but not who signed.
--bundle also needs verify-journal.py, which checks the hash chain.
Exit codes: 0 valid, 1 invalid or newer than this verifier, 2 wrong usage, 9 not verified for lack of --keys.
"""

from __future__ import annotations

import argparse
import base64
import functools
import hashlib
import itertools
import json
import re
import runpy
import struct
import sys
from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

NUMBER = "(0|[1-9][0-9]{0,17})"
AUDIT_REPORT = 525  # the number of the operation `audit.report`
RELEASE = (0, 6, 0)  # of this script
REPORT_FORMAT = 3  # the newest that it knows
# The digests of the controls that each release has built in. `holdfast` reads this list too. Never remove a released one.
BUILT_IN_CONTROLS = {
    "8ada5a65b7c94fe339a38ca754e69163987e5b0ea857d41c35614d5554e9d4c2",  # soc2, format 1
    "84d5664c3ce284cefe4f3e7b8cd4d66c2c22bde918ba6f4dead4a5313faa85a7",  # hipaa, format 1
    "2b08846642a884c9315bae37ccba2083dcb9027f4b2f81f93b09eeb13b8c8843",  # pci, format 1
    "1021cbab3388a4074a6fbc4d9ab90fd6c3e947d5f1a86abfe0c9dd44f628799f",  # gdpr, format 1
    "525c00e88c13a148f36177ac63adb1a5afb022b095e66f4887f4709e057965f5",  # soc2, format 1
    "1cdd0050e5a51ffdc13371fd02ca8d650b7229397dd2fb7d8c4a7012e4097793",  # hipaa, format 1
    "bed7c6b2636c8ece025dc5b442d0427a768f4ad6fe4abd07210ffde577f2de7a",  # pci, format 1
    "fc9c811222a09ac33f8567fb62ac994f31280c78bdc21c385921d0c66b56339f",  # gdpr, format 1
    "9c6bf70cedac7fb9ee7851749b7e824e9ec5e23f9b51e2f11e21bcdc98e5693d",  # soc2, format 1
    "c227f880203ccb9e03c3221ea010de315661eadbcfa39dbd3736457f4bad5e83",  # hipaa, format 1
    "7b900dbaf68403eaacd1611fd612f5c5542b6ba31accd06338e92a953c60471f",  # pci, format 1
    "295633aa0844e3b9d6322ebe31cfe393af02b40235b567633d192d374d438684",  # gdpr, format 1
    "d41b8b53cc66141e8b3a5c05eb0ed438072b109c2da3b398544c9f05a5084dbe",  # soc2, format 1
    "e0e9e9ffe2736f0da8117ced161502fd72b14db357daf4466547b73a21f14ebe",  # hipaa, format 1
    "fc8fb6e9d5aad156f85116daab73c16924d0ee4e62c67f488cfea023f9dfd73e",  # pci, format 1
    "a03b32bccf179d9e11a89ac9e133f23629cd1a0a30cfebc0fa5ba07e0ea5cbee",  # gdpr, format 1
    "77c66179acfd89866101aec1ec017513c07fabfaccdbc017f10301155b50c9ce",  # soc2, format 1
    "bdff62019604bb5989fbebb68fb6513aaaa718bbd15bc3e9563af75cc18736c9",  # hipaa, format 1
    "6fce7381f110a811203c637209182ae7c33189bbbedda42de50428c0478c2bfb",  # pci, format 1
    "eeacd87c174c77e6ae91fd9a1f90c9889d23537bdb5bf4d79e97b2caeace2876",  # gdpr, format 1
    "9ea9ff13f12af0a4648ee1f8e35f47536f3705fdb7946572d8ac088d7e765af1",  # soc2, format 2
    "00994dd42669f33bf8e68b40ae185068de73eef90b1a6fc2be52a635806c6eed",  # hipaa, format 2
    "3172a4489f491c8399b8f6a7251c66a211cc7780ce15905d2d260f5cdfdbb37b",  # pci, format 2
    "e60ad7be5f49140f53eac6af074dd31bb0c318e90ad3dfcecb581fa5d7758fce",  # gdpr, format 2
    "c0c6e8deb7d7a61753c5b9009d334ad19ce0593284e5ded9d8cf7b750efb7483",  # soc2, format 2
    "ee7158ac46cd3fdf511edd553cc4c4ec9019037f30fb1aa1329340363a499603",  # hipaa, format 2
    "a2fdfe4331fcb3f870d09b86a2bbb325541b1bf05d31ae9ffaadac9ed894dea5",  # pci, format 2
    "640768b9a3ca5a31ebf716d3b098063657071b0a1aae973a0197050270f2480e",  # gdpr, format 2
    "323ea3a8a21941b176edbbc049463f99ec28d9c21fc65d10db656fd9de2831bd",  # soc2, format 2
    "d04b17ef5b2b7fd8a8de6367079a447bf2febdec3488687ecc3fd5a4f8c9b38f",  # hipaa, format 2
    "797fcacc04b6ed05057f911da0333588004042c61bb653676997fb10454975de",  # pci, format 2
    "a6bf4cbd1c4175647a95494faeca0d12e834f6eda2fb8309d9870ae7e5589581",  # gdpr, format 2
    "0f108c0a450da8b200de1f2adfbf99c28292f372e0d16f0023755a60f9da7728",  # soc2, format 2
    "3690df028b836471a95d619b6b48bdaed3c4700011afc8284e9913c4020541f4",  # hipaa, format 2
    "4337cb7caace4e895e293c2d6b7b27a12cb95e0a92797e705be489252cca30ed",  # pci, format 2
    "709ed76d61a4d2d75fb61daf5916d9569caba29570cdf85ad7c150cf3e61b665",  # gdpr, format 2
    "a99b97c43508f5115c1e4ed7fc465527b4cebce73c67d48eaebabb15d1bd60bd",  # soc2, format 2
    "fbfbb6fe5e75c1064dc3d585f378945087c2d0b4b398b6c547c84dd082777164",  # hipaa, format 2
    "68cdb64f58c409baa774cf73d8987a33d405c689ceb8ae6e708e277b9d2e74f4",  # pci, format 2
    "dc61a06ce54c9dd6b9c07c8e09214c1c30660361388db9109c7a810fbd1ee8b4",  # gdpr, format 2
    "adb785387a00cb1ea8d23d5cb4267e7ab777699d1e4e25aea8b82b481fdb1f7f",  # soc2, format 2
    "8ea5a0c5869ebc950fef1fa03349e8fc46b0f91226e82b89304141f085694ec0",  # hipaa, format 2
    "1afd37c9b2c5699664a1484a3b13b34ea3f7ff61984be86696ce9124836484d0",  # pci, format 2
    "15997fd61d1ca2db2fcefdaa9db2bdbb51e0bab416a6a05a6ef44d463825af10",  # gdpr, format 2
    "cf0377337cac894422883dec5d900b0e46352324b0c1ede22c6025ed2ab593d9",  # soc2, format 3
    "6672896457a8ec11ea50e6056eaf6e266ae4913cf1125a9ae9ecd760242487d8",  # hipaa, format 3
    "4969bd627028578a69219ec720b7d01cd5a4906b48d925d0a23525e6e6e9fddb",  # pci, format 3
    "9b155eaefab66146008ed07eac3e4cdddff07ed35ff789d252d123a97ff50870",  # gdpr, format 3
    "f70db3f07fef22c8fc24b841ce77809d807ea013a090f4aee42dcdf4fe6622dd",  # soc2, format 3
    "8fb747b22436048b6197677ec5fb1329f2e4e6facb3b8adc1486ed5bb10c5778",  # hipaa, format 3
    "788305f5b4f4d87ea26d19b5a690429200514ad9d0202c6aaa118fb2e0db80dd",  # pci, format 3
    "13a2f7da02c586b506c58d265fb232a773c50c9a7f5210d4e00c67430d0211a8",  # gdpr, format 3
}
# A record has only the number of its operation. Numbers and names never change.
NAMES_TEXT = """
1:cluster.found 10:secret.put 11:secret.patch 12:secret.read 13:secret.set-metadata 14:secret.list 15:secret.search
16:secret.history 17:secret.rollback 18:secret.delete 19:secret.undelete 20:secret.destroy 21:secret.copy 22:secret.move
23:secret.transact 24:secret.watch 40:environment.list 41:environment.create 42:environment.set 50:token.create
51:token.lookup-self 52:token.list 53:token.revoke 54:token.renew 55:token.lookup 56:token.use 60:policy.put 61:policy.read
62:policy.list 63:policy.delete 64:role.put 65:role.read 66:role.list 67:role.delete 68:policy.test 69:policy.simulate
70:audit.query 71:audit.tail 72:audit.export 73:audit.head 74:audit.readers 75:audit.seen 76:audit.totals 80:cluster.status
81:cluster.add-learner 82:cluster.promote 83:cluster.remove 84:cluster.transfer-leader 85:cluster.snapshot 90:seal.init
91:seal.unseal 92:seal.seal 93:seal.rekey 94:key.rotate-root 95:key.rotate 96:key.rewrap 97:key.retire 98:environment.seal
99:environment.unseal 100:key.status 101:key.rotate-system 102:key.drop-roots 110:user.create 111:user.list 112:user.get
113:user.disable 114:user.enable 115:user.delete 116:user.password 117:user.totp-enrol 118:user.totp-confirm
119:user.totp-remove 120:user.unlock 121:login.password 122:login.machine 123:login.certificate 124:login.jwt 125:login.failed
126:machine.create 127:machine.list 128:machine.delete 129:machine.secret-id 130:machine.secret-ids 131:machine.revoke-secret-id
132:wrap.wrap 133:wrap.unwrap 134:wrap.lookup 135:wrap.end 136:cert-role.put 137:cert-role.list 138:cert-role.delete
139:issuer.put 140:issuer.list 141:issuer.delete 142:cubbyhole.write 143:cubbyhole.read 144:cubbyhole.list 145:cubbyhole.delete
170:alert.raise 171:alert.list 172:alert.acknowledge 173:alert.test 174:alert.deliver 175:sink.put 176:sink.delete 177:sink.list
178:address.seen 180:promotion.plan 181:promotion.read 182:promotion.approve 183:promotion.reject 184:promotion.apply
185:promotion.cancel 190:rule.put 191:rule.delete 192:rule.list 193:rule.check 196:user.grant 197:machine.grant
230:snapshot.save 231:snapshot.saved 232:snapshot.failed 233:snapshot.list 234:snapshot.prune 235:snapshot.pruned
236:snapshot.restore 237:drill.report 238:cluster.restored 239:cluster.recovered 240:journal.archived 250:cluster.drain
251:cluster.resume 252:cluster.replace 253:cluster.demote 255:member.seen 256:member.left 257:member.announced 258:level.raised
270:repair.began 271:repair.done 272:repair.failed 273:state.check 280:door.catch-up 281:seal.root 300:connection.put
301:connection.check 302:connection.list 303:connection.delete 304:schedule.put 305:schedule.list 306:schedule.delete
307:rotation.now 308:rotation.status 309:rotation.resume 310:rotation.cancel 311:rotation.began 312:rotation.failed
313:rotation.undone 314:rotation.finished 315:rotation.ended 316:rotation.read 317:rotation.approve 318:rotation.reject
320:creds-role.put 321:creds-role.list 322:creds-role.delete 323:creds.create 324:creds.made 325:lease.list 326:lease.renew
327:lease.revoke 328:lease.forget 329:lease.expired 330:lease.failed 331:lease.ended 340:transit.create 341:transit.read
342:transit.list 343:transit.configure 344:transit.rotate 345:transit.trim 346:transit.delete 347:transit.encrypt
348:transit.decrypt 349:transit.rewrap 350:transit.data-key 351:transit.sign 352:transit.verify 353:transit.hmac
354:transit.export 355:transit.backup 356:transit.restore 360:entity.put 361:entity.delete 362:entity.merge 363:entity.read
364:entity.met 365:group.put 366:group.delete 367:group.read 380:pki.create 381:pki.import 382:pki.read 383:pki.list
384:pki.configure 385:pki.delete 386:pki-role.put 387:pki-role.delete 388:pki.issue 389:pki.sign 390:pki.sign-any 391:pki.revoke
392:pki.tidy 393:pki.crl 400:ssh-authority.put 401:ssh-authority.read 402:ssh-authority.delete 403:ssh-role.put
404:ssh-role.read 405:ssh-role.list 406:ssh-role.delete 407:ssh.sign 408:ssh-password.create 409:ssh-password.use
410:ssh-password.list 411:ssh-password.revoke 412:break-glass-profile.put 413:break-glass-profile.read
414:break-glass-profile.list 415:break-glass-profile.delete 416:break-glass.request 417:break-glass.read 418:break-glass.list
419:break-glass.approve 420:break-glass.deny 421:break-glass.withdraw 422:break-glass.activate 423:break-glass.end
424:break-glass.review 425:break-glass.report 426:break-glass.use 427:break-glass.reminded 428:break-glass.cleaned-up
429:break-glass.root 430:break-glass.expired 431:break-glass.password-reset 432:approval.list 450:scan.export 451:scan.report
452:scan.leak 453:scan.consent 454:scan.withdraw 455:scan.consents 460:pipeline.put 461:pipeline.list 462:pipeline.delete
463:pipeline.begin 464:pipeline.end 465:pipeline.release 466:pipeline.deploy 467:pipeline.expired 468:pipeline.runs
469:pipeline.show 480:store.put 481:store.list 482:store.check 483:store.delete 484:store.down 485:store.up 486:route.put
487:route.plan 488:route.list 489:route.status 490:route.check 491:route.pause 492:route.resume 493:route.delete
494:route.copies 495:route.resolve 496:route.rotate 497:route.scanned 498:route.failover 499:route.return 500:route.removed
501:sync.send 502:sync.confirm 503:sync.pull 504:sync.drift 505:sync.fail 506:sync.resolve 507:sync.remove 508:sync.rotate
520:audit.checkpoint 521:audit.checkpoint-read 522:audit.keys 523:audit.prove 524:audit.summary 525:audit.report
526:checkpoint.requested 527:checkpoint.signed 528:checkpoint.completed 529:checkpoint.published 540:audit-stream.put
541:audit-stream.list 542:audit-stream.delete 543:audit-stream.delivered 544:audit-stream.failed 545:audit-retention.set
546:audit-retention.read 547:snapshot.name 548:snapshot.unname 560:detection.list 561:detection.set 562:detection.silence
563:detection.unsilence 564:detection.replay 565:detection.report 566:detection.escalate 567:detection.settle 568:canary.add
569:canary.remove 570:canary.list 571:protection.list 572:protection.lift 573:protection.impose 574:protection.end
575:protection.rotate 576:protection.count 600:posture.report 601:posture.inspect 602:policy.review 603:expiry.status
604:expiry.set 605:expiry.rotate 606:expiry.notice 607:pdca.plan 608:pdca.do 609:pdca.check 610:pdca.act 611:pdca.show
612:pdca.list 613:pdca.settings 614:pdca.set 615:maintenance.announce 616:maintenance.list 617:maintenance.cancel 620:group.sync
660:policy.enforce 670:offboard.read 671:offboard.apply 672:offboard.pause 673:offboard.transfer 700:user.credentials
710:secret.forward 740:application.event 760:timeline.forked 761:versions.reserved 780:audit.access 790:lockout.set
791:lockout.read 800:login.ldap 801:mount.put 802:mount.delete 803:auth-method.put 804:auth-method.delete 805:login-settings.put
806:login-settings.delete 807:token-role.put 808:token-role.delete 809:audit-device.put 810:audit-device.delete 811:quota.put
812:quota.delete 813:password-policy.put 814:password-policy.delete 815:identity-token.put 816:identity-token.delete
817:namespace.put 818:namespace.delete 850:checkpoint.witnessed 851:checkpoint.witness-refused 860:cluster.add-standby
861:cluster.switch 862:standby.marked 863:standby.unmarked 870:standby.promote 871:branch.upload 872:branch.kept
873:branch.close 880:person.update 881:login.cause 882:person.distinct 883:person.duplicates 884:issuer.history
885:user.require-totp 890:rotation.key-requested 891:rotation.key-issued 892:rotation.key-revoked 900:environment.delete
925:member.auto-promote 950:exposure.open 951:exposure.report 952:exposure.sign-off 953:offboard.sign-off 954:exposure.index
960:change.rule-set 961:change.rule-remove 962:change.rule-list 963:change.propose 964:change.read 965:change.approve
966:change.reject 967:change.cancel 968:change.apply 969:change.expire 970:change.rewrap 971:change.exception 972:change.bypass
980:policy.grant 981:policy.grant-end 982:policy.grants 983:user.confirm
992:change.reveal 993:change.seen
1015:secret.compare 1020:change.auto-apply 1030:offboard.access-ended
1045:person.list 1046:person.end-date 1047:person.end 1048:person.sign-out
1070:access-review.start 1071:access-review.decide 1072:access-review.finish 1073:access-review.read
1055:scim.enable 1056:scim.disable 1057:scim.status 1058:scim.read 1059:scim.write 1060:scim.notice 1061:scim.ambiguous
1110:scim.refused 1111:scim.unmatched 1112:scim.token-lost
1074:proxy.put 1075:proxy.read 1076:proxy.list 1077:proxy.delete 1078:secret.use 1079:proxy.echo
1100:person.no-owner 1101:person.owner
"""
NAMES = {int(number): name for number, name in (entry.split(":") for entry in NAMES_TEXT.split())}
LINK = "report.consistency-proof"  # from checkpoint.txt to the checkpoint of report.tlog-proof; earlier releases wrote none


def require(condition: object, why: str) -> None:
    if not condition:
        raise ValueError(why)


def fields(pattern: str, text: str, what: str) -> tuple[str, ...]:
    found = re.fullmatch(pattern, text)
    if found is None:
        raise ValueError(f"{what} is malformed")
    return found.groups()


def unbase64(text: str, length: int | None = None) -> bytes:
    data = base64.b64decode(text, validate=True)
    require(base64.b64encode(data).decode() == text and length in (None, len(data)), "a base64 value is malformed")
    return data


def read_text(path: Path) -> str:
    """The text, however an editor saved it: with a byte-order mark, as UTF-16 or UTF-32, with CRLF, with blanks at its end."""
    data = path.read_bytes()
    return data.decode(json.detect_encoding(data)).replace("\r\n", "\n").rstrip(" \t\r\n")


def sha256(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


# --- Ed25519 signatures (RFC 8032, section 5.1), with points in projective coordinates ---
P = 2**255 - 19
ORDER = 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, -1, P) % P


def add(one: tuple[int, int, int], other: tuple[int, int, int]) -> tuple[int, int, int]:
    (x1, y1, z1), (x2, y2, z2) = one, other
    zz, xx, yy = z1 * z2 % P, x1 * x2 % P, y1 * y2 % P
    cross = D * xx * yy % P
    minus, plus = (zz * zz - cross) % P, (zz * zz + cross) % P
    return zz * minus * (x1 * y2 + y1 * x2) % P, zz * plus * (yy + xx) % P, minus * plus % P


def multiply(scalar: int, point: tuple[int, int, int]) -> tuple[int, int, int]:
    result = (0, 1, 1)
    for bit in bin(scalar)[2:]:
        result = add(add(result, result), point) if bit == "1" else add(result, result)
    return result


def decode_point(data: bytes) -> tuple[int, int, int]:
    sign, y = divmod(int.from_bytes(data, "little"), 2**255)
    square = (y * y - 1) * pow(D * y * y + 1, -1, P) % P
    x = pow(square, (P + 3) // 8, P)
    x = x if x * x % P == square else x * pow(2, (P - 1) // 4, P) % P
    require(y < P and x * x % P == square and multiply(8, (x, y, 1))[0] != 0, "a key or signature is not a usable point")
    return (x if x % 2 == sign else P - x), y, 1


@functools.lru_cache(maxsize=1024)
def is_signed(public: bytes, message: bytes, signature: bytes) -> bool:
    scalar, base = int.from_bytes(signature[32:], "little"), decode_point((4 * pow(5, -1, P) % P).to_bytes(32, "little"))
    if len(signature) != 64 or scalar >= ORDER:
        return False
    challenge = int.from_bytes(hashlib.sha512(signature[:32] + public + message).digest(), "little") % ORDER
    x1, y1, z1 = multiply(scalar, base)
    x2, y2, z2 = add(decode_point(signature[:32]), multiply(challenge, decode_point(public)))
    return (x1 * z2 - x2 * z1) % P == 0 and (y1 * z2 - y2 * z1) % P == 0


# --- The Merkle tree (RFC 6962, section 2.1) ---
def node(left: bytes, right: bytes) -> bytes:
    return sha256(b"\x01" + left + right)


def left_size(size: int) -> int:
    return 1 << ((size - 1).bit_length() - 1)


def root_from_leaf(leaf: bytes, index: int, size: int, path: list[bytes]) -> bytes:
    require(index < size and (size == 1) == (not path), "the path does not fit the index and the size of the tree")
    if size == 1:
        return sha256(b"\x00" + leaf)
    left = left_size(size)
    if index < left:
        return node(root_from_leaf(leaf, index, left, path[:-1]), path[-1])
    return node(path[-1], root_from_leaf(leaf, index - left, size - left, path[:-1]))


def both_roots(old: int, new: int, path: list[bytes], old_root: bytes | None) -> tuple[bytes, bytes]:
    """The old and the new root that a consistency proof leads to. `old_root` is given while the old tree is the left edge."""
    if old == new:
        require(len(path) == (0 if old_root else 1), "the path does not fit the sizes of the trees")
        return old_root or path[0], old_root or path[0]
    require(old < new and path, "the path does not fit the sizes of the trees")
    left = left_size(new)
    if old <= left:
        before, after = both_roots(old, left, path[:-1], old_root)
        return before, node(after, path[-1])
    before, after = both_roots(old - left, new - left, path[:-1], None)
    return node(path[-1], before), node(path[-1], after)


# --- Checkpoints (C2SP tlog-checkpoint and signed-note), and the key file ---
class Checkpoint:
    def __init__(self, head: str, signatures: str) -> None:
        pattern = f"holdfast/([0-9a-f]{{32}})/e{NUMBER}/r{NUMBER}\n{NUMBER}\n(.*)"
        self.cluster, epoch, first, size, root = fields(pattern, head, "the checkpoint")
        self.epoch, self.first, self.size, self.root = int(epoch), int(first), int(size), unbase64(root, 32)
        self.last, self.message = self.first + self.size - 1, f"{head}\n".encode()
        lines = [fields("\u2014 ([^ ]+) ([^ ]{8,})", line, "a signature line") for line in signatures.split("\n")]
        self.signatures = [(name, unbase64(encoded)) for name, encoded in lines]
        require(self.first > 0 and self.size > 0, "the checkpoint covers no record")
        require(len(set(lines)) == len(lines) <= 100, "the checkpoint repeats a signature, or has too many")
        require(all(len(data) > 4 for _, data in self.signatures), "a signature is too short")

    def __str__(self) -> str:
        return f"the checkpoint of records {self.first} to {self.last}"

    def signer(self, name: str, signature: bytes, public: bytes) -> int:
        """The node that made this signature."""
        is_valid = signature[:4] == key_id(name, public) and is_signed(public, self.message, signature[4:])
        require(is_valid, "a signature does not match the checkpoint")
        return int(fields(f"holdfast/{self.cluster}/node-{NUMBER}", name, "the name of a key")[0])


def key_id(name: str, public: bytes, signature_type: int = 1) -> bytes:
    return sha256(name.encode() + bytes([10, signature_type]) + public)[:4]


class Quorum(NamedTuple):
    needed: int
    epoch: int
    records: range
    nodes: set[int]


class Keys:
    def __init__(self, path: Path) -> None:
        self.cluster, rest = fields("holdfast/audit-keys@v1\ncluster ([0-9a-f]{32})((?:\n.*)*)", read_text(path), "the key file")
        self.keys: dict[tuple[str, bytes], bytes] = {}
        self.quorums: list[Quorum] = []
        for line in rest.split("\n")[1:]:
            if line.startswith("key "):
                name, _, hint, key = fields(
                    f"key (holdfast/{self.cluster}/node-{NUMBER})[+]([0-9a-f]{{8}})[+](.*)", line, "a key"
                )
                data = unbase64(key, 33)
                require(data[0] == 1 and key_id(name, data[1:]).hex() == hint, "a key is damaged")
                self.keys.setdefault((name, bytes.fromhex(hint)), data[1:])
                continue
            pattern = f"quorum {NUMBER} epoch {NUMBER} records {NUMBER}-{NUMBER}? nodes((?: {NUMBER})*)"
            needed, epoch, start, end, nodes, _ = fields(pattern, line, "a line of the key file")
            require(int(needed) * 2 > len(nodes.split()), "a quorum is not a majority of its nodes")
            records = range(int(start), int(end or 2**64) + 1)
            self.quorums.append(Quorum(int(needed), int(epoch), records, set(map(int, nodes.split()))))

    def verify(self, checkpoint: Checkpoint) -> None:
        """Signatures of unknown keys are ignored, as C2SP requires."""
        require(checkpoint.cluster == self.cluster, "the checkpoint and the keys are of different clusters")
        known = [(name, data, self.keys.get((name, data[:4]))) for name, data in checkpoint.signatures]
        signers = {checkpoint.signer(name, data, public) for name, data, public in known if public}
        current = [quorum for quorum in self.quorums if quorum.epoch == checkpoint.epoch and checkpoint.last in quorum.records]
        is_trusted = any(len(signers & quorum.nodes) >= quorum.needed for quorum in current)
        require(is_trusted, f"{checkpoint} is not signed by a quorum of the trusted keys")


def verify_checkpoint(path: Path, keys: Keys) -> Checkpoint:
    parts = read_text(path).split("\n\n")
    require(len(parts) == 2, "it is not a checkpoint")
    checkpoint = Checkpoint(*parts)
    keys.verify(checkpoint)
    return checkpoint


# --- Records and proofs (C2SP tlog-proof) ---
def decode_record(leaf: bytes) -> dict[str, Any]:
    fixed = struct.Struct(">4s16sIQQHHQ44x")
    magic, cluster, epoch, seq, stamp_us, operation, outcome, version = fixed.unpack_from(leaf)
    time = datetime(1970, 1, 1) + timedelta(microseconds=stamp_us)
    record: dict[str, Any] = {"seq": seq, "time": time.isoformat(timespec="milliseconds") + "Z", "operation_number": operation}
    record.update(outcome=("done", "denied", "refused", "violation")[int(outcome)], version=version)
    offset = fixed.size
    for name in ("actor", "source", "environment", "subject", "reason"):
        end = offset + 4 + struct.unpack_from(">I", leaf, offset)[0]
        record[name], offset = leaf[offset + 4 : end].decode(), end
    require(magic == b"HFL2" and offset + 4 + struct.unpack_from(">I", leaf, offset)[0] == len(leaf), "the record is malformed")
    return {**record, "cluster": cluster.hex(), "epoch": epoch}


def verify_proof(path: Path, keys: Keys | None, kept: list[Checkpoint] | None = None) -> dict[str, Any]:
    """Returns the record of an inclusion proof, or the two sizes of a consistency proof, which must start from one of `kept`."""
    header, *parts = read_text(path).split("\n\n")
    kind, extra, rest = fields("(.*)\nextra (.*)((?:\n.*)*)", header, "the proof")
    require(
        (kind, len(parts)) in (("c2sp.org/tlog-proof@v1", 2), ("holdfast/consistency-proof@v1", 4)), "it is not a whole proof"
    )
    checkpoints = [Checkpoint(*parts[at : at + 2]) for at in range(0, len(parts), 2)]
    data, lines = unbase64(extra), rest.split("\n")[1:]
    unused = [data[1 + 32 * at : 33 + 32 * at] for at in range(data[0])]
    for checkpoint in checkpoints:
        before = len(unused)
        for name, signature in checkpoint.signatures:  # those of other keys are ignored, as C2SP requires
            if unused and signature[:4] == key_id(name, unused[0]):
                checkpoint.signer(name, signature, unused.pop(0))
        require(len(unused) < before, "the signatures do not match the keys in the proof")
        if keys:
            keys.verify(checkpoint)
    require(not unused, "the signatures do not match the keys in the proof")
    leaf, old, new = data[1 + 32 * data[0] :], checkpoints[0], checkpoints[-1]
    if len(checkpoints) == 2:
        is_one_log = (old.cluster, old.first) == (new.cluster, new.first) and old.epoch <= new.epoch
        roots = both_roots(old.size, new.size, [unbase64(line, 32) for line in lines], old.root)
        require(is_one_log and not leaf and roots == (old.root, new.root), "the newer checkpoint does not extend the older one")
        require(not kept or old.message in [one.message for one in kept], "its older checkpoint is not one of those given")
        return {"old_last": old.last, "new_last": new.last}
    index = int(fields(f"index {NUMBER}", lines[0], "the index")[0])
    root = root_from_leaf(leaf, index, new.size, [unbase64(line, 32) for line in lines[1:]])
    require(root == new.root, "the record and its path do not lead to the root hash of the checkpoint")
    record = decode_record(leaf)
    is_in_place = (record.pop("cluster"), record["seq"]) == (new.cluster, new.first + index) and record.pop("epoch") <= new.epoch
    require(is_in_place, "the record names another cluster, epoch or number than its position in the tree")
    return record


# --- Witnesses (C2SP tlog-cosignature and tlog-policy) ---
class WitnessPolicy:
    def __init__(self, path: Path) -> None:
        self.witnesses: dict[str, tuple[str, bytes]] = {}
        self.groups: dict[str, tuple[int, list[str]]] = {}
        self.quorums: list[str] = []
        for number, line in enumerate(re.split("[\r\n]", read_text(path)), 1):
            words = re.findall("[^ \t]+", line)
            try:
                if words and not words[0].startswith("#"):
                    self.add(*words)
            except ValueError as error:
                raise ValueError(f"line {number}: {error}") from None
        require(len(self.quorums) == 1, "a witness policy needs exactly one quorum line")

    def add(self, kind: str, name: str = "", *rest: str) -> None:
        known = {*self.witnesses, *self.groups}
        if kind == "quorum":
            require(name in known and not rest, "the quorum must be a witness or group of an earlier line")
            self.quorums.append(name)
            return
        require(name not in {*known, "none"}, "the name is already in use")
        if kind == "witness" and len(rest) in (1, 2):
            key_name, hint, key = fields("([^+]{1,128})[+]([0-9a-f]{8})[+](.*)", rest[0], "the key")
            data = unbase64(key, 33)
            require(data[0] == 4 and key_id(key_name, data[1:], 4).hex() == hint, "it is not an Ed25519 cosignature key")
            require(all(public != data[1:] for _, public in self.witnesses.values()), "an earlier witness has the same key")
            self.witnesses[name] = key_name, data[1:]
        else:
            require(kind == "group" and len(rest) > 1, "it does not define a witness, a group or the quorum")
            count, *members = list(rest)
            needed = {"any": 1, "all": len(members)}.get(count) or int(fields(NUMBER, count, "the count")[0])
            self.groups[name] = needed, members
            listed = [member for _, group in self.groups.values() for member in group]
            require(set(members) <= known and len(set(listed)) == len(listed), "a member is unknown, or is listed twice")
            require(1 <= needed <= len(members), "the count must be between 1 and the number of members")
        require(max(len(self.witnesses), len(self.groups)) <= 32, "a policy can have at most 32 witnesses and 32 groups")

    def time_of_quorum(self, checkpoint: Checkpoint) -> int | None:
        reached: dict[str, int] = {}
        for name, (key_name, public) in self.witnesses.items():
            for signer, data in checkpoint.signatures:
                if (signer, data[:4]) == (key_name, key_id(key_name, public, 4)):
                    time = int.from_bytes(data[4:12], "big")
                    message = f"cosignature/v1\ntime {time}\n".encode() + checkpoint.message
                    require(time and is_signed(public, message, data[12:]), f"the cosignature of {key_name!a} does not match")
                    reached[name] = min(time, reached.get(name, time))
        for name, (needed, members) in self.groups.items():
            times = sorted(reached[member] for member in members if member in reached)
            if len(times) >= needed:
                reached[name] = times[needed - 1]
        return reached.get(self.quorums[0])


def checkpoints_in(path: Path) -> list[Checkpoint]:
    parts = read_text(path).split("\n\n")
    return [Checkpoint(*parts[at : at + 2]) for at in range(len(parts) % 2, len(parts), 2)]


def verify_witnesses(policy: WitnessPolicy, files: list[Path]) -> str:
    """`files` are verified checkpoints and proofs. A checkpoint is witnessed if it is cosigned, or a witnessed one extends it."""
    found = [checkpoints_in(path) for path in files]
    times = {one: policy.time_of_quorum(one) for pair in found for one in pair}
    witnessed = {one.message for one, time in times.items() if time}
    while older := {pair[0].message for pair in found if pair[-1].message in witnessed} - witnessed:
        witnessed |= older
    for one in times:
        require(one.message in witnessed, f"{one} is not cosigned by a quorum of the witnesses")
    epoch, last, seconds = max((one.epoch, one.last, time) for one, time in times.items() if time)
    limit = f"; this does not show what the restore before epoch {epoch} changed" if epoch > 1 else ""
    return f"witnessed up to record {last} at {(datetime(1970, 1, 1) + timedelta(seconds=seconds)).isoformat()}Z{limit}"


# --- Exports and reports ---
def chain_script() -> Path:
    """It is beside this script, except in the source tree."""
    folder = Path(__file__).resolve().parent
    return (folder.parent if folder.parts[-2:] == ("ops", "audit") else folder) / "verify-journal.py"


@functools.lru_cache(maxsize=1)
def chain_verifier() -> dict[str, Any]:
    return runpy.run_path(str(chain_script()))


def leaves_in(path: Path) -> Iterator[tuple[int, bytes]]:
    with path.open("rb") as bundle:
        for _ in ("header", "its check"):
            bundle.readline()
        for seq, leaf, _ in chain_verifier()["frames"](bundle):
            yield seq, leaf


def verify_bundle(path: Path, checkpoint: Checkpoint) -> str:
    chain_verifier()["verify"](path, None, False)
    edge: list[bytes] = []  # the complete subtrees, largest first
    count = total = 0
    for seq, leaf in leaves_in(path):
        total += 1
        if checkpoint.first <= seq <= checkpoint.last:
            edge.append(sha256(b"\x00" + leaf))
            count += 1
            while len(edge) > bin(count).count("1"):
                edge[-2:] = [node(*edge[-2:])]
    require(count == checkpoint.size, f"it has only {count} of the records of {checkpoint}")
    root = functools.reduce(lambda right, left: node(left, right), reversed(edge))
    require(root == checkpoint.root, "its records do not lead to the root hash of the checkpoint")
    return f"it matches {checkpoint}, which does not cover its {total - count} other records"


def controls_digest(report: dict[str, Any]) -> str:
    rows = [[report.get("format"), *(report["framework"][name] for name in ("id", "title", "scope"))]]
    for control in report["controls"]:
        rows.append([control["id"], control["title"], control["not_covered"]])
        for name in control["questions"]:
            question = report["questions"][name]
            test = question.get("test", {})
            row = [name, control.get("requirements", {}).get(name), question["text"], question.get("assertion")]
            row += [question["filter"]["operations"], question["filter"]["outcomes"], test.get("exception", False)]
            rows.append([*row, test.get("if_none"), test.get("not_by_root", False), test.get("check")])
    return sha256(json.dumps(rows, ensure_ascii=False, separators=(",", ":")).encode()).hex()


def matches_proof(seq: str, listed: dict[str, Any], proven: dict[str, Any]) -> bool:
    if str(proven.get("seq")) != seq or not proven.items() <= listed.items():
        return False
    number, name = proven["operation_number"], listed["operation"]
    # The author's release, or this one, may be older than the operation.
    return name in (NAMES.get(number), f"operation {number}") or (number not in NAMES and name not in NAMES.values())


class NewerReportError(ValueError):
    """Nothing that this release can check is wrong. The author may have lied about the release, so it must not pass."""


def has_newer_format(report: dict[str, Any]) -> bool:
    return isinstance(report.get("format"), int) and report["format"] > REPORT_FORMAT


def evidence_of(report: dict[str, Any]) -> dict[str, Any]:
    return {} if has_newer_format(report) else report["evidence"]


def verify_controls(report: dict[str, Any], accepted: str | None) -> None:
    digest = controls_digest(report)
    require(accepted in (None, digest), f"its controls have the digest {digest}, not the one given with --controls")
    if accepted or digest in BUILT_IN_CONTROLS:
        return
    release = re.match(rf"holdfast {NUMBER}\.{NUMBER}\.{NUMBER}", str(report.get("generator")))
    if release and tuple(map(int, release.groups())) > RELEASE:
        raise NewerReportError(f"it says that {release[0]} wrote it, and its controls are unknown")
    advice = f"if you have reviewed and accept its questions and filters, give --controls {digest}"
    raise ValueError(f"its controls are not the built-in ones; {advice}")


def verify_leavers(report: dict[str, Any], records: dict[str, Any]) -> None:
    """The time for which each leaver kept access follows from the proofs of the provider's notice and of the end."""

    def time_of(record: dict[str, Any]) -> datetime:
        return datetime.fromisoformat(record["time"].rstrip("Z"))

    late = 0
    for row in report.get("reported_leavers", []):
        notice, end = records[str(row["notice"])], records.get(str(row["end"]))
        proven = [notice[name] for name in ("operation", "outcome", "subject", "time")]
        is_true = proven == ["scim.notice", "done", row["login"], row["reported_at"]]
        if end is None:
            is_true = is_true and row["ended_at"] is None and row["kept_access_ms"] is None
        else:
            is_end = [end["operation"], end["outcome"], end["subject"]] == ["offboard.access-ended", "done", row["login"]]
            is_true = is_true and (notice["version"] == 1 if end is notice else is_end and end["seq"] > notice["seq"])
            kept_ms = (time_of(end) - time_of(notice)) // timedelta(milliseconds=1)
            is_true = is_true and [row["ended_at"], row["kept_access_ms"]] == [end["time"], kept_ms]
        require(is_true, f"its proofs contradict what it says about the leaver of record {notice['seq']}")
        late += end is None or row["kept_access_ms"] > 86_400_000
    require(not late or report["checks"]["provider-notices"]["failed"] >= late, "its check provider-notices omits a leaver")


def verify_report(folder: Path, keys: Keys | None, controls: str | None = None) -> str:
    keys = keys or Keys(folder / "keys.txt")
    seal, manifest = verify_proof(folder / "report.tlog-proof", keys), (folder / "SHA256SUMS").read_bytes()
    recorded = [seal.get(name) for name in ("operation_number", "outcome", "subject")]
    require(recorded == [AUDIT_REPORT, "done", f"sha256:{sha256(manifest).hex()}"], "SHA256SUMS is not the recorded one")
    listed = {name: digest for digest, _, name in (line.partition("  ") for line in manifest.decode().splitlines())}
    for name, digest in listed.items():
        is_inside = not {"", ".."} & set(name.split("/"))
        require(
            is_inside and sha256((folder / name).read_bytes()).hex() == digest, f"{name} was changed after the report was made"
        )
    require("report.json" in listed, "report.json is not the report of this folder")
    report = json.loads((folder / "report.json").read_bytes())
    records = evidence_of(report)
    checkpoint = verify_checkpoint(folder / "checkpoint.txt", keys)
    head = "\n\n" + checkpoint.message.decode()
    for seq, record in records.items():
        require(record["proof"] in listed, f"record {seq} has no proof")
        proven = verify_proof(folder / record["proof"], keys)
        require(head in read_text(folder / record["proof"]), f"the proof of record {seq} is not for checkpoint.txt")
        require(matches_proof(seq, record, proven), f"record {seq} in report.json differs from its proof")
    unlinked = "report.tlog-proof is not shown to continue the log of checkpoint.txt"
    require(seal["seq"] > checkpoint.last, unlinked)
    if (folder / LINK).exists():
        verify_proof(folder / LINK, keys)
        ends = [checkpoint.message, checkpoints_in(folder / "report.tlog-proof")[0].message]
        require([one.message for one in checkpoints_in(folder / LINK)] == ends, unlinked)
    if has_newer_format(report):
        raise NewerReportError(f"it has format {report['format']}, and the newest known one is {REPORT_FORMAT}")
    require(report["checkpoint"]["root"] == checkpoint.root.hex(), "report.json is not for checkpoint.txt")
    verify_controls(report, controls)
    verify_leavers(report, records)
    return f"{len(listed)} files are as {seal['actor']!a} recorded them at {seal['time']}, and {len(records)} records are proven"


# --- The check change-approvals ---
OPERATIONS = {number: NAMES[number] for number in (10, 11, 13, *range(17, 24), 180, 182, 184, 314, 960, 961, 963, 965, 968, 971)}


class Step(NamedTuple):
    """The record of a successful operation. `call` is its request id, and `secret` is 0 unless it changed one."""

    seq: int
    time: str
    call: bytes
    actor: str
    has_token: bool
    operation: str
    environment: str
    paths: list[str]
    version: int
    secret: int

    def request(self) -> str:
        return f"promotion-{self.version}" if self.operation.startswith("promotion.") else self.paths[0]


def destination_of_move(leaf: bytes) -> str:
    """The event follows five texts. After its length and three bytes, it has the environment and both paths in bincode."""
    offset, text = 96, b""
    for _ in range(5):
        offset += 4 + struct.unpack_from(">I", leaf, offset)[0]
    offset += 7
    for _ in range(3):
        start, size = (offset + 1, leaf[offset]) if leaf[offset] < 251 else (offset + 3, leaf[offset + 1] | leaf[offset + 2] << 8)
        text, offset = leaf[start : start + size], start + size
    return text.decode()


def steps_in(path: Path, records: range) -> Iterator[Step]:
    for seq, leaf in leaves_in(path):
        number, outcome, version, secret, accessor, call = struct.unpack_from(">HHQQ8x12s16s", leaf, 40)
        if seq in records and number in OPERATIONS and outcome == 0:
            one, name = decode_record(leaf), OPERATIONS[number]
            paths = [one["subject"], destination_of_move(leaf)] if secret and name == "secret.move" else [one["subject"]]
            yield Step(seq, one["time"], call, one["actor"], any(accessor), name, one["environment"], paths, version, secret)


class Approvals:
    """Replays rules, requests and writes. It counts the `approve` records itself, instead of relying on the server's count."""

    def __init__(self, steps: Iterable[Step], since: str | None = None, until: str | None = None) -> None:
        self.rules: dict[tuple[str, str], int] = {}
        self.requests: dict[str, tuple[str, set[str]]] = {}
        self.examined = 0
        self.failures: list[str] = []
        for _, group in itertools.groupby(steps, lambda step: (step.call, step.actor)):
            call = list(group)
            if until and call[0].time >= until:
                break
            applied = {step.request() for step in call if step.operation.endswith(".apply") and not step.secret}
            approvals = max((len(self.requests.pop(name)[1]) for name in applied if name in self.requests), default=0)
            excepted = {(step.environment, step.paths[0]) for step in call if step.operation == "change.exception"}
            for step in call:
                if step.time >= (since or "") and not (until and step.time >= until):
                    self.examine(step, approvals, excepted)
                self.note(step)

    def required(self, step: Step, path: str) -> int:
        if step.secret:
            if path.startswith("~") or (step.environment == "vault" and not path.startswith("kv/")):
                return 0  # Rules do not protect the settings of the Vault API.
            covering = (key for key in self.rules if key[0] == step.environment and path.startswith(key[1]))
            return max((self.rules[key] for key in covering), default=0)
        old = self.rules.get((step.environment, path), 0)
        is_lowered = step.operation == "change.rule-set" and 0 < step.version < old
        return old if is_lowered or step.operation == "change.rule-remove" else 0

    def examine(self, step: Step, approvals: int, excepted: set[tuple[str, str]]) -> None:
        required = {path: self.required(step, path) for path in step.paths}
        self.examined += any(required.values())
        for path, needed in required.items():
            # Only rotation and pulls write without a token.
            is_excepted = step.secret and (not step.has_token or (step.environment, path) in excepted)
            if approvals < needed and not is_excepted:
                what = f"{step.operation} of {step.environment}:{path} by {step.actor}"
                self.failures.append(f"Record {step.seq}: {what} had {approvals} of {needed} approvals.")
                return

    def note(self, step: Step) -> None:
        if step.operation == "change.rule-set" and step.version:
            self.rules[step.environment, step.paths[0]] = step.version
        elif step.operation == "change.rule-remove":
            self.rules.pop((step.environment, step.paths[0]), None)
        elif step.operation in ("change.propose", "promotion.plan"):
            self.requests[step.request()] = step.actor, set()
        elif step.operation.endswith(".approve") and step.request() in self.requests:
            requester, approvers = self.requests[step.request()]
            approvers.update({step.actor} - {requester})


def verify_approvals(folder: Path, bundle: Path) -> str:
    """The export has been verified against the report's checkpoint."""
    report, head = json.loads((folder / "report.json").read_bytes()), checkpoints_in(folder / "checkpoint.txt")[0]
    stated = report.get("checks", {}).get("change-approvals")
    asked = [one for one in report["questions"].values() if one.get("test", {}).get("check") == "change-approvals"]
    if stated is None:
        require(all(one["verdict"] != "pass" for one in asked), "it claims that changes were approved, but lacks that check")
        return ""
    oldest, period = report["period"]["oldest_record"], report["requested"]
    found = Approvals(steps_in(bundle, range(oldest, head.last + 1)), period["since"], period["until"])
    for name, value in {"examined": found.examined, "failed": len(found.failures), "failures": found.failures[:20]}.items():
        require(stated[name] == value, f"checks.change-approvals.{name} is {stated[name]!a}, but the records give {value!a}")
    can_pass = oldest == 1 and (found.rules or found.examined)
    allowed = ["exception"] if found.failures else ["exception", "not-covered", "pass" if can_pass else ""]
    require(all(one["verdict"] in allowed for one in asked), "the records contradict its verdict on change_approvals")
    return f"; the approvals of changes were recomputed (examined: {found.examined}, not approved: {len(found.failures)})"


# --- One verdict over all files ---
class Prefix(NamedTuple):
    """The first `size` records of a tree."""

    cluster: str
    first: int
    size: int


def prefix_root(leaf: bytes, index: int, size: int, path: list[bytes]) -> bytes:
    """The root over the records up to that of an inclusion proof."""
    if size == 1:
        return sha256(b"\x00" + leaf)
    left = left_size(size)
    if index < left:
        return prefix_root(leaf, index, left, path[:-1])
    return node(path[-1], prefix_root(leaf, index - left, size - left, path[:-1]))


class History:
    """The root hashes that verified files state, and which prefixes they show to extend which."""

    def __init__(self) -> None:
        self.roots: dict[Prefix, tuple[bytes, Path]] = {}
        self.extensions: set[tuple[Prefix, Prefix]] = set()
        self.unlinked: dict[Prefix, Checkpoint] = {}  # the checkpoints of report.tlog-proof in folders without LINK

    def add(self, path: Path) -> Prefix:
        """Adds a checkpoint or proof, and returns its longest prefix."""
        checkpoints, lines = checkpoints_in(path), read_text(path).split("\n\n")[0].split("\n")
        new, roots = checkpoints[-1], [(one.size, one.root) for one in checkpoints]
        if lines[0] == "c2sp.org/tlog-proof@v1":
            data, index = unbase64(lines[1].split()[1]), int(lines[2].split()[1])
            roots.append((index + 1, prefix_root(data[1 + 32 * data[0] :], index, new.size, list(map(unbase64, lines[3:])))))
        end = Prefix(new.cluster, new.first, new.size)
        for size, root in roots:
            known, source = self.roots.setdefault(end._replace(size=size), (root, path))
            require(known == root, f"it contradicts {source}: the log was rewritten, rolled back or restored")
            self.extensions.add((end._replace(size=size), end))
        return end

    def add_report(self, folder: Path) -> Prefix:
        for record in evidence_of(json.loads((folder / "report.json").read_bytes())).values():
            self.add(folder / record["proof"])
        seal = self.add(folder / "report.tlog-proof")
        if (folder / LINK).exists():
            self.add(folder / LINK)
        else:
            self.unlinked[seal] = checkpoints_in(folder / "report.tlog-proof")[0]
        return self.add(folder / "checkpoint.txt")

    def unlinked_in(self, bundle: Path) -> list[Prefix]:
        """Those of `unlinked` that an export covers. It must match them."""
        covered: list[Prefix] = []
        for end, checkpoint in self.unlinked.items():
            if sum(checkpoint.first <= seq <= checkpoint.last for seq, _ in leaves_in(bundle)) == checkpoint.size:
                verify_bundle(bundle, checkpoint)
                covered.append(end)
        return covered

    def add_export(self, ends: list[Prefix]) -> None:
        """One export matches all these."""
        self.extensions.update((end, max(ends)) for end in ends)

    def extending(self, prefix: Prefix) -> set[Prefix]:
        found = {prefix}
        while longer := {new for old, new in self.extensions if old in found} - found:
            found |= longer
        return found

    def are_linked(self, *ends: Prefix) -> bool:
        return any(all(prefix in self.extending(end) for end in set(ends)) for prefix in self.extending(ends[0]))


INVALID = (ValueError, LookupError, TypeError, AttributeError, ArithmeticError, OSError, struct.error)


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--keys", type=Path)
    parser.add_argument("--controls", type=str.lower, metavar="DIGEST")
    parser.add_argument("--policy", type=Path, action="append", default=[])
    for flag in ("--proof", "--checkpoint", "--bundle", "--report"):
        parser.add_argument(flag, type=Path, nargs="+", action="extend", default=[], metavar="PATH")
    given = parser.parse_args()
    if not (given.proof or given.checkpoint or given.report):
        parser.error("give --proof, --checkpoint or --report")
    if (given.checkpoint and not given.keys) or (given.bundle and not (given.checkpoint or given.report)):
        parser.error("--checkpoint needs --keys, and --bundle needs --checkpoint or --report")
    if given.policy and not given.keys:
        parser.error("--policy needs --keys")
    if given.bundle and not chain_script().exists():
        parser.error("--bundle needs verify-journal.py from the Holdfast package beside this script")
    if given.controls and not given.report:
        parser.error("--controls needs --report")
    return given


def main() -> int:
    given, history = arguments(), History()
    path = given.keys
    kept: list[Checkpoint] = []
    ends: dict[Path, Prefix] = {}
    reports: dict[Path, str | NewerReportError] = {}

    def accept(path: Path, claim: str) -> None:
        untrusted = "NOT VERIFIED: no damage was found, but no trusted key shows who signed it"
        print(f"{path}: valid: {claim}" if given.keys else f"{path}: {untrusted}")

    try:
        keys = Keys(path) if path else None
        for path in given.checkpoint:
            kept.append(verify_checkpoint(path, keys or Keys(given.keys)))
            ends[path] = history.add(path)
            accept(path, f"{kept[-1]} is signed by a quorum of the trusted keys")
        for path in given.report:
            try:
                reports[path] = verify_report(path, keys, given.controls)
            except NewerReportError as newer:
                reports[path] = newer
            ends[path] = history.add_report(path)
            kept += checkpoints_in(path / "checkpoint.txt") if kept else []
        for path in given.bundle:
            for checkpoint in kept or [checkpoints_in(folder / "checkpoint.txt")[0] for folder in given.report]:
                accept(path, verify_bundle(path, checkpoint))
            history.add_export([*ends.values(), *history.unlinked_in(path)])
        for path in given.proof:
            proven, ends[path] = verify_proof(path, keys, kept), history.add(path)
            accept(path, json.dumps(proven))
        for path, claim in reports.items():
            for other in given.checkpoint:
                why = f"it is not linked to {other}: add --proof with a consistency proof between that and its checkpoint.txt"
                require(history.are_linked(ends[path], ends[other]), why)
            if isinstance(claim, NewerReportError):
                advice = "Verify it with a newer release of Holdfast, not with the script in its folder"
                print(f"{path}: NOT VERIFIED: the report is newer than this verifier: {claim}. {advice}", file=sys.stderr)
                continue
            approvals = verify_approvals(path, given.bundle[0]) if given.bundle else ""
            accept(path, f"{claim}{approvals}; its counts and its page were not recomputed")
        for path in given.policy:
            of_reports = [folder / name for folder in given.report for name in ("checkpoint.txt", "report.tlog-proof")]
            accept(path, verify_witnesses(WitnessPolicy(path), given.checkpoint + given.proof + of_reports))
    except INVALID as error:
        print(f"{path}: INVALID: {error}", file=sys.stderr)
        return 1
    if not history.are_linked(*ends.values(), *history.unlinked):
        print("warning: the files are not linked, so they could be of different histories", file=sys.stderr)
    if any(isinstance(claim, NewerReportError) for claim in reports.values()):
        return 1
    if not keys:
        print("error: the keys came from the same files, which anyone can create; give --keys", file=sys.stderr)
    return 0 if keys else 9


if __name__ == "__main__":
    sys.exit(main())
