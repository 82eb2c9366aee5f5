//! Chooses the route of a request, and applies the access rules of its socket.

use std::rc::Rc;

use hyper::{Method, StatusCode};

use super::fields::Fields;
use super::pages::page;
use super::shared::Routes;
use crate::api::NO_ROUTE;
use crate::base::json::Object;
use crate::base::text::Text;
use crate::http::access::{Access, refuse_other_sites};
use crate::http::messages::{Handler, HttpError, HttpResult, PLAIN_TEXT, Request, Response};

/// The routes whose responses change.
const LIVE: [&str; 10] = [
    "/healthz",
    "/readyz",
    "/metrics",
    "/members.json",
    "/topics.json",
    "/map.json",
    "/map.jsonl",
    "/events",
    "/explain",
    "/doctor",
];

pub(crate) struct Entrance {
    pub(crate) routes: Rc<Routes>,
    pub(crate) access: Access,
}

impl Handler for Entrance {
    fn body_limit(&self, request: &Request) -> usize {
        self.access.body_limit(request)
    }

    async fn handle(&self, request: Request) -> HttpResult<Response> {
        let methods = methods_of(&request.path)?;
        if request.method == Method::OPTIONS {
            return Ok(Response::whole(PLAIN_TEXT, "").with_header("allow", format!("{methods}, OPTIONS")));
        }
        if !methods.split(", ").any(|method| method == request.method) {
            let text = format!("{} accepts only {methods}", request.path);
            return Err(HttpError::new(StatusCode::METHOD_NOT_ALLOWED, text).with_header("allow", methods));
        }
        refuse_other_sites(&request)?;
        // These files are the same for every agent. A page must load before it can send its token, or ask for one.
        if let Some(response) = page(&request.path) {
            return Ok(response);
        }
        let response = self.respond(&request).await?;
        // The length changes from one response to the next.
        Ok(if request.method == Method::HEAD {
            Response::without_length(response.content_type)
        } else {
            response
        })
    }
}

fn methods_of(path: &str) -> HttpResult<&'static str> {
    match path {
        "*" | "/doctor" => Ok("GET, HEAD, POST"),
        _ if path.starts_with("/control/") => Ok("POST"),
        _ if LIVE.contains(&path) || page(path).is_some() => Ok("GET, HEAD"),
        _ => Err(HttpError::not_found(format!("{NO_ROUTE} or {}", LIVE.join(", ")))),
    }
}

impl Entrance {
    async fn respond(&self, request: &Request) -> HttpResult<Response> {
        let (routes, access) = (&self.routes, &self.access);
        if let Some(command) = request.path.strip_prefix("/control/") {
            // `explain` changes nothing, and `GET /explain` says the same.
            if command == "explain" { access.check_read(request) } else { access.check_command(request) }?;
            return routes.command(command, Fields::parse(&request.body)?).await;
        }
        match request.path.as_str() {
            "/healthz" => return routes.health(),
            "/readyz" => return routes.readiness().await,
            "/doctor" if request.method == Method::POST => {
                access.check_doctor(request)?;
                return routes.examine(&Fields::parse(&request.body)?).await;
            }
            _ => access.check_read(request)?,
        }
        let is_operator = access.is_operator(request);
        match request.path.as_str() {
            "/metrics" => Ok(routes.metrics().await),
            "/events" => routes.events().await,
            "/explain" => routes.explanation(request).await,
            "/topics.json" => routes.topics(request).await,
            "/map.json" => {
                Ok(Response::json(&routes.map_page(request, is_operator).await?.and(self.how_to_command())))
            }
            "/map.jsonl" => routes.map_stream(request, is_operator).await,
            "/doctor" => {
                Ok(Response::json(&Object::new().with("allowed", is_operator).and(self.how_to_command())))
            }
            _ => routes.members().await,
        }
    }

    fn how_to_command(&self) -> Object {
        let program = &self.routes.program;
        Object::new()
            .with("with_token", self.access.token.is_some())
            .with_some("control", program.control.as_deref().map(Text::from))
            .with_some("demo", program.is_demo.then_some(true))
    }
}
