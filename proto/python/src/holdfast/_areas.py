"""The groups of operations beside secrets, such as `Client.audit`.

A client imports this module on first use. Most programs only read secrets, and its models would double the time of
`import holdfast`.
"""

from typing import TYPE_CHECKING

from ._api.audit import AsyncAudit
from ._api.audit_streams import AsyncAuditStreams
from ._api.backups import AsyncBackups
from ._api.break_glass import AsyncBreakGlass
from ._api.changes import AsyncChanges
from ._api.identity import AsyncEntities, AsyncGroups
from ._api.objects import AsyncObjects
from ._api.offboarding import AsyncOffboarding
from ._api.pdca import AsyncPdca
from ._api.pipelines import AsyncPipelines
from ._api.posture import AsyncPosture
from ._api.protection import AsyncProtection
from ._api.rotation import AsyncRotation
from ._api.routes import AsyncRoutes
from ._api.stores import AsyncStores
from ._forward import Wrapper, blocking, blocking_context

if TYPE_CHECKING:
    from ._client import Client  # noqa: F401  # Named in a string below.


class Rotation(Wrapper[AsyncRotation]):
    """`Client.rotation`."""

    schedule = blocking(AsyncRotation.schedule)
    unschedule = blocking(AsyncRotation.unschedule)
    status = blocking(AsyncRotation.status)
    rotate = blocking(AsyncRotation.rotate)


class Audit(Wrapper[AsyncAudit]):
    """`Client.audit`."""

    query = blocking(AsyncAudit.query)
    record_event = blocking(AsyncAudit.record_event)
    report = blocking(AsyncAudit.report)
    readers = blocking(AsyncAudit.readers)
    users = blocking(AsyncAudit.users)
    seen = blocking(AsyncAudit.seen)
    used = blocking(AsyncAudit.used)
    access = blocking(AsyncAudit.access)
    inventory = blocking(AsyncAudit.inventory)
    totals = blocking(AsyncAudit.totals)
    summary = blocking(AsyncAudit.summary)
    checkpoint = blocking(AsyncAudit.checkpoint)
    latest_checkpoint = blocking(AsyncAudit.latest_checkpoint)
    keys = blocking(AsyncAudit.keys)
    prove = blocking(AsyncAudit.prove)
    prove_consistency = blocking(AsyncAudit.prove_consistency)
    retention = blocking(AsyncAudit.retention)
    set_retention = blocking(AsyncAudit.set_retention)


class AuditStreams(Wrapper[AsyncAuditStreams]):
    """`Client.audit_streams`."""

    put = blocking(AsyncAuditStreams.put)
    list = blocking(AsyncAuditStreams.list)
    delete = blocking(AsyncAuditStreams.delete)


class Entities(Wrapper[AsyncEntities]):
    """`Client.entities`."""

    put = blocking(AsyncEntities.put)
    get = blocking(AsyncEntities.get)
    list = blocking(AsyncEntities.list)
    link = blocking(AsyncEntities.link)
    unlink = blocking(AsyncEntities.unlink)
    merge = blocking(AsyncEntities.merge)
    delete = blocking(AsyncEntities.delete)


class Groups(Wrapper[AsyncGroups]):
    """`Client.groups`."""

    put = blocking(AsyncGroups.put)
    get = blocking(AsyncGroups.get)
    list = blocking(AsyncGroups.list)
    delete = blocking(AsyncGroups.delete)


class Offboarding(Wrapper[AsyncOffboarding]):
    """`Client.offboarding`."""

    get = blocking(AsyncOffboarding.get)
    revoke = blocking(AsyncOffboarding.revoke)
    pause = blocking(AsyncOffboarding.pause)
    transfer = blocking(AsyncOffboarding.transfer)
    exposures = blocking(AsyncOffboarding.exposures)
    sign_off = blocking(AsyncOffboarding.sign_off)
    sign_off_account = blocking(AsyncOffboarding.sign_off_account)


class Objects(Wrapper[AsyncObjects]):
    """`Client.objects`."""

    update = blocking(AsyncObjects.update)


class Stores(Wrapper[AsyncStores]):
    """`Client.stores`."""

    put = blocking(AsyncStores.put)
    list = blocking(AsyncStores.list)
    check = blocking(AsyncStores.check)
    delete = blocking(AsyncStores.delete)


class Routes(Wrapper[AsyncRoutes]):
    """`Client.routes`."""

    put = blocking(AsyncRoutes.put)
    plan = blocking(AsyncRoutes.plan)
    list = blocking(AsyncRoutes.list)
    status = blocking(AsyncRoutes.status)
    check = blocking(AsyncRoutes.check)
    pause = blocking(AsyncRoutes.pause)
    resume = blocking(AsyncRoutes.resume)
    delete = blocking(AsyncRoutes.delete)
    copies = blocking(AsyncRoutes.copies)
    wait = blocking(AsyncRoutes.wait)
    resolve = blocking(AsyncRoutes.resolve)
    rotate = blocking(AsyncRoutes.rotate)
    schedule_rotation = blocking(AsyncRoutes.schedule_rotation)


class Protection(Wrapper[AsyncProtection]):
    """`Client.protection`."""

    measures = blocking(AsyncProtection.measures)
    lift = blocking(AsyncProtection.lift)
    rules = blocking(AsyncProtection.rules)
    set_rule = blocking(AsyncProtection.set_rule)
    silence = blocking(AsyncProtection.silence)
    unsilence = blocking(AsyncProtection.unsilence)
    add_canary = blocking(AsyncProtection.add_canary)
    remove_canary = blocking(AsyncProtection.remove_canary)
    canaries = blocking(AsyncProtection.canaries)


class Posture(Wrapper[AsyncPosture]):
    """`Client.posture`."""

    report = blocking(AsyncPosture.report)
    review_access = blocking(AsyncPosture.review_access)
    expiry = blocking(AsyncPosture.expiry)
    maintenance = blocking(AsyncPosture.maintenance)
    announce_maintenance = blocking(AsyncPosture.announce_maintenance)
    cancel_maintenance = blocking(AsyncPosture.cancel_maintenance)


class Pdca(Wrapper[AsyncPdca]):
    """`Client.pdca`."""

    run = blocking(AsyncPdca.run)
    plan = blocking(AsyncPdca.plan)
    do = blocking(AsyncPdca.do)
    check = blocking(AsyncPdca.check)
    act = blocking(AsyncPdca.act)
    get = blocking(AsyncPdca.get)
    list = blocking(AsyncPdca.list)


class Backups(Wrapper[AsyncBackups]):
    """`Client.backups`."""

    create = blocking(AsyncBackups.create)
    list = blocking(AsyncBackups.list)
    set_name = blocking(AsyncBackups.set_name)
    restorable = blocking(AsyncBackups.restorable)
    remove_name = blocking(AsyncBackups.remove_name)
    named = blocking(AsyncBackups.named)
    restore = blocking(AsyncBackups.restore)
    prune = blocking(AsyncBackups.prune)


class BreakGlass(Wrapper[AsyncBreakGlass]):
    """`Client.break_glass`."""

    request = blocking(AsyncBreakGlass.request)
    wait = blocking(AsyncBreakGlass.wait)
    activate = blocking(AsyncBreakGlass.activate)
    approve = blocking(AsyncBreakGlass.approve)
    deny = blocking(AsyncBreakGlass.deny)
    withdraw = blocking(AsyncBreakGlass.withdraw)
    end = blocking(AsyncBreakGlass.end)
    review = blocking(AsyncBreakGlass.review)
    get = blocking(AsyncBreakGlass.get)
    list = blocking(AsyncBreakGlass.list)
    report = blocking(AsyncBreakGlass.report)
    inbox = blocking(AsyncBreakGlass.inbox)
    put_profile = blocking(AsyncBreakGlass.put_profile)
    profiles = blocking(AsyncBreakGlass.profiles)
    delete_profile = blocking(AsyncBreakGlass.delete_profile)


class Changes(Wrapper[AsyncChanges]):
    """`Client.changes`."""

    propose = blocking(AsyncChanges.propose)
    get = blocking(AsyncChanges.get)
    reveal = blocking(AsyncChanges.reveal)
    list = blocking(AsyncChanges.list)
    approve = blocking(AsyncChanges.approve)
    reject = blocking(AsyncChanges.reject)
    cancel = blocking(AsyncChanges.cancel)
    apply = blocking(AsyncChanges.apply)
    require = blocking(AsyncChanges.require)
    propose_rule = blocking(AsyncChanges.propose_rule)
    propose_rule_removal = blocking(AsyncChanges.propose_rule_removal)
    propose_grant = blocking(AsyncChanges.propose_grant)
    rules = blocking(AsyncChanges.rules)


_Pipelines = AsyncPipelines["Client"]


class Pipelines(Wrapper[_Pipelines]):
    """`Client.pipelines`."""

    put = blocking(_Pipelines.put)
    list = blocking(_Pipelines.list)
    delete = blocking(_Pipelines.delete)
    run = blocking_context(_Pipelines.run)
    begin = blocking(_Pipelines.begin)
    end = blocking(_Pipelines.end)
    release = blocking(_Pipelines.release)
    record_deployment = blocking(_Pipelines.record_deployment)
    runs = blocking(_Pipelines.runs)
    get_run = blocking(_Pipelines.get_run)
