// Recorded access reviews: the newest or a chosen one, and the list of the others.
import { api, change } from "../../api/client";
import { useViewer } from "../../api/session";
import { ActionButton, DialogButton, FormDialog } from "../../components/Dialog";
import { Card, Empty, Facts, Notice } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { count, dateTime, number, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href, navigate } from "../../lib/router";
import { Entries } from "./Entries";
import { ReviewPage } from "./ReviewPage";
import { exportReview, loadReviews, type Review, type ShownReview } from "./reviews";

function StartButton() {
  async function start() {
    const { id } = await change<Review>("POST", "/access-reviews");
    navigate(href("posture/review"));
    return `Started access review ${id}.`;
  }
  return (
    <DialogButton label="Start a review" icon="plus" kind="primary">
      <FormDialog title="Start an access review?" submit="Start" onSubmit={start}>
        <p>It stays open until every person and machine is kept or removed. Starting it changes nobody's access.</p>
        <p>It takes two reviewers, because nobody can review their own access.</p>
      </FormDialog>
    </DialogButton>
  );
}

function FinishButton({ id, kept, removed }: Review) {
  const finish = () => change("POST", api`/access-reviews/${id}/finish`).then(() => `Finished access review ${id}.`);
  return (
    <DialogButton label="Finish the review" kind="primary">
      <FormDialog title={`Finish access review ${id}?`} submit="Finish" onSubmit={finish}>
        <p>
          The audit log records the result with your name: {number(kept)} kept, {number(removed)} removed. The decisions cannot be
          changed afterwards.
        </p>
      </FormDialog>
    </DialogButton>
  );
}

function Summary({ review, entries, mayManage, mayStart }: ShownReview & { mayManage: boolean; mayStart: boolean }) {
  const { id, finished_at, pending, kept, removing, removed, record, display_names } = review;
  const left = finished_at ? 0 : pending + removing;
  const by = (at: string, principal: string) => (
    <>
      {dateTime(at)} by <Person principal={principal} names={display_names} />
    </>
  );
  const actions = (
    <>
      <ActionButton label="Export as CSV" run={() => exportReview({ review, entries })} />
      {mayManage && !finished_at && left === 0 && <FinishButton {...review} />}
      {mayStart && <StartButton />}
    </>
  );
  return (
    <Card title={`Access review ${id}`} actions={actions}>
      <Facts
        items={{
          State: <Badge tone={finished_at ? "good" : "warn"}>{finished_at ? "finished" : "open"}</Badge>,
          Started: by(review.started_at, review.started_by),
          Finished: finished_at && by(finished_at, review.finished_by),
          Decisions: `${number(kept)} kept, ${number(removed + removing)} removed`,
          "Audit record": record > 0 && <a href={href("audit/proofs", { record })}>{record}</a>,
        }}
      />
      {left > 0 && (
        <p class="muted footnote">
          It cannot be finished yet. {pending > 0 && `${count(pending, "entry needs", "entries need")} a decision. `}
          {removing > 0 && `${count(removing, "removed entry still has", "removed entries still have")} a working credential.`}
        </p>
      )}
    </Card>
  );
}

function OtherReviews({ reviews }: { reviews: Review[] }) {
  if (reviews.length === 0) return null;
  return (
    <Card title="Other reviews">
      <Table
        label="List of other reviews"
        rows={reviews}
        rowKey={({ id }) => id}
        empty={null}
        columns={{
          Review: ({ id }) => <a href={href("posture/review", { id })}>Access review {id}</a>,
          Started: ({ started_at }) => <Time at={started_at} />,
          Finished: ({ finished_at }) => <Time at={finished_at} otherwise="still open" />,
          Kept: ({ kept }) => number(kept),
          Removed: ({ removed, removing }) => number(removed + removing),
        }}
      />
    </Card>
  );
}

function Contents({ id }: { id: string }) {
  const { may, token } = useViewer();
  const query = useQuery(`review ${id}`, () => loadReviews(id));
  const mayManage = may("identities", "*", "access-reviews");
  const isRoot = token.principal === "root";
  return (
    <Loaded query={query}>
      {({ reviews, shown }) => {
        if (!shown)
          return (
            <Card title="Access reviews" actions={mayManage && <StartButton />}>
              <Empty icon="approvals" title="No access review yet">
                In a review, administrators keep or remove each person and machine. Reports count only a finished review.
              </Empty>
            </Card>
          );
        const isReviewer = mayManage && !shown.review.finished_at;
        return (
          <>
            <Summary {...shown} mayManage={mayManage} mayStart={mayManage && reviews.every(({ finished_at }) => finished_at)} />
            {isReviewer && isRoot && <Notice tone="info" title="The root token cannot decide. Log in under your own name." />}
            <Entries key={shown.review.id} {...shown} mayDecide={isReviewer && !isRoot} />
            <OtherReviews reviews={reviews.filter((review) => review !== shown.review)} />
          </>
        );
      }}
    </Loaded>
  );
}

export function AccessReview({ id }: { id: string }) {
  return (
    <ReviewPage
      tab="people and machines"
      command={id ? shell`holdfast policy review --show ${id}` : "holdfast policy review --show"}
    >
      <Contents id={id} />
    </ReviewPage>
  );
}
