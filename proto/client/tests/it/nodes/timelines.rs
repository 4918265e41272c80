//! What a client remembers of timelines. `cluster-tests/recovery` tests what real nodes do with it.

use proto_client::{KnownTimelines, Timeline};

use super::*;

fn timeline(cluster: u8, epoch: u32) -> Timeline {
    Timeline { cluster: [cluster; 16], epoch, superseded_epoch: epoch - 1, fork_record: 40 }
}

#[tokio::test]
async fn requests_name_the_newest_timeline_of_each_cluster() {
    let seen = [timeline(1, 9).to_string(), timeline(1, 7).to_string(), "junk".to_owned(), timeline(2, 3).to_string()];
    let node = Node::with_errors(seen.iter().map(|header| {
        let mut status = retryable_error();
        status.metadata_mut().insert("holdfast-timeline", header.parse().unwrap());
        status
    }));
    let (save, saved) = std::sync::mpsc::channel();
    let known = KnownTimelines::new([timeline(1, 5)], move |new| save.send(new).unwrap());
    let client =
        client(&[node.start().await]).await.with_timelines(known).with_token(&Token::parse("hf_other").unwrap()).unwrap();
    client.environments().create(create("production")).await.unwrap();

    let requests = node.requests();
    assert_eq!(requests[0].timelines, timeline(1, 5).to_string());
    assert_eq!(requests[4].timelines, format!("{},{}", timeline(1, 9), timeline(2, 3)));
    assert_eq!(saved.try_iter().collect::<Vec<_>>(), [timeline(1, 9), timeline(2, 3)]);
}

#[test]
fn any_edit_of_a_header_is_refused_or_survives_a_round_trip() {
    let text = timeline(1, 9).to_string();
    assert_eq!(Timeline::parse(&format!(" {text}.more")), Some(timeline(1, 9)));
    for at in 0..text.len() {
        for edit in ["", ".", "9", "-", "é", "99999999999999999999999"] {
            if let Some(parsed) = Timeline::parse(&format!("{}{edit}{}", &text[..at], &text[at + 1..])) {
                assert!(parsed.superseded_epoch < parsed.epoch, "{parsed} would lock clients out of itself");
                assert_eq!(Timeline::parse(&parsed.to_string()), Some(parsed));
            }
        }
    }
}
